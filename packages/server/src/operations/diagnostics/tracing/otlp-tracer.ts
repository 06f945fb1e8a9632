import { ChannelCredentials } from "@grpc/grpc-js";
import { nodeClock } from "@kvorum/base/node";
import { type Metadata, Status, type StatusCode } from "@kvorum/grpc";
import {
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  type TextMapGetter,
  type Tracer,
} from "@opentelemetry/api";
import { ExportResultCode, W3CTraceContextPropagator } from "@opentelemetry/core";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-grpc";
import { resourceFromAttributes } from "@opentelemetry/resources";
import {
  BatchSpanProcessor,
  ParentBasedSampler,
  type SpanExporter,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import type { HookedCall } from "../../../api/rpc/call/call-hook.ts";
import type { TracingConfig } from "../../../shared/config/config.ts";
import type { Logger } from "../../../shared/observe/logger.ts";
import type { ObservedMethod } from "../observed-method.ts";
import type { CallSpan, CallTracer } from "./call-tracer.ts";

/** Source: grpc-go's MinConnectTimeout. */
const HANDSHAKE_TIMEOUT_MS = 20_000;

/** Also the longest that an unreachable collector delays a stop. */
const EXPORT_TIMEOUT_MS = 3_000;

/**
 * Exports a server span for each sampled call, over OTLP. Names, attributes and sampling are those
 * of etcd 3.7 (embed/config_tracing.go and otelgrpc 0.68): a caller's `traceparent` decides whether
 * its call is sampled, and the ratio decides for the others. It registers nothing globally, so an
 * embedding program keeps its own OpenTelemetry setup.
 */
export class OtlpTracer implements CallTracer {
  readonly #provider: TracerProvider;
  readonly #tracer: Tracer;
  readonly #propagator = new W3CTraceContextPropagator();
  readonly #needsParent: boolean;
  readonly #logger: Logger;

  constructor({ address, serviceName, instanceId, samplingRatio }: TracingConfig, logger: Logger) {
    const instance = instanceId === "" ? {} : { "service.instance.id": instanceId };
    // As in etcd, the flags win, so OTEL_SERVICE_NAME has no effect.
    const given = parseResourceAttributes(process.env.OTEL_RESOURCE_ATTRIBUTES ?? "", logger);
    this.#provider = new TracerProvider({
      resource: resourceFromAttributes({ ...given, "service.name": serviceName, ...instance }),
      sampler: new ParentBasedSampler({ root: new TraceIdRatioBasedSampler(samplingRatio) }),
      spanProcessors: [new BatchSpanProcessor({ exporter: exporterTo(address, logger) })],
    });
    this.#tracer = this.#provider.getTracer("kvorum");
    this.#needsParent = samplingRatio === 0;
    this.#logger = logger;
  }

  begin({ path }: ObservedMethod, { metadata, peer }: HookedCall): CallSpan | undefined {
    if (this.#needsParent && metadata.get("traceparent") === undefined) return undefined;
    // Requests of the v2 API are no gRPC calls.
    if (path.startsWith("/v2/")) return undefined;
    const name = path.slice(1);
    const parent = this.#propagator.extract(ROOT_CONTEXT, metadata, FROM_METADATA);
    const span = this.#tracer.startSpan(name, { kind: SpanKind.SERVER }, parent);
    if (!span.isRecording()) return undefined;
    const { localAddress, localPort, remoteAddress } = peer.socket;
    span.setAttributes({
      "rpc.system.name": "grpc",
      "rpc.method": name,
      "server.address": localAddress,
      "server.port": localPort,
      "client.address": remoteAddress,
    });
    return { end: (code, message) => endSpan(span, code, message) };
  }

  async close(): Promise<void> {
    await this.#provider.shutdown().catch((error: unknown) => {
      this.#logger.warn("failed to stop distributed tracing", { error });
    });
  }
}

const FROM_METADATA: TextMapGetter<Metadata> = {
  get: (metadata, name) => metadata.get(name),
  keys: () => [],
};

const STATUS_NAMES = Object.keys(Status);

/** The codes that are the server's fault. Any other leaves the span's status unset. */
const SERVER_ERRORS: ReadonlySet<StatusCode> = new Set([
  Status.UNKNOWN,
  Status.DEADLINE_EXCEEDED,
  Status.UNIMPLEMENTED,
  Status.INTERNAL,
  Status.UNAVAILABLE,
  Status.DATA_LOSS,
]);

function endSpan(span: Span, code: StatusCode, message: string): void {
  span.setAttribute("rpc.response.status_code", STATUS_NAMES[code]!);
  if (SERVER_ERRORS.has(code)) span.setStatus({ code: SpanStatusCode.ERROR, message });
  span.end();
}

/** Logs when exports begin to fail; the SDK would only tell its global handler. */
function exporterTo(address: string, logger: Logger): SpanExporter {
  const credentials = plainCredentials();
  // After six timeouts the exporter opens a new channel, which must not share the dead connection.
  credentials._equals = () => false;
  const exporter = new OTLPTraceExporter({
    // The exporter parses this as a URL, and "http:" would lose port 80.
    url: address.startsWith("unix:") ? address : `grpc://${address}`,
    credentials,
    timeoutMillis: EXPORT_TIMEOUT_MS,
  });
  let isFailing = false;
  return {
    export: (spans, done) =>
      exporter.export(spans, ({ code, error }) => {
        const hasFailed = code !== ExportResultCode.SUCCESS;
        if (hasFailed && !isFailing) logger.warn("failed to export spans", { address, error });
        isFailing = hasFailed;
        // After a reported failure the SDK would skip the exporter's shutdown.
        done({ code: ExportResultCode.SUCCESS });
      }),
    shutdown: () => exporter.shutdown(),
  };
}

/**
 * Credentials without TLS for the exporter's grpc-js. They destroy a connected socket if the
 * server's HTTP/2 settings don't arrive in time. grpc-js would keep it for good, as at a proxy
 * without a server.
 */
function plainCredentials(): ChannelCredentials {
  const plain = ChannelCredentials.createInsecure();
  const createConnector = plain._createSecureConnector.bind(plain);
  // grpc-js has no public way to reach a channel's sockets.
  plain._createSecureConnector = (...parameters) => ({
    ...createConnector(...parameters),
    async connect(socket) {
      // The time has two halves, so that a pause of this process doesn't count as silence.
      let halvesLeft = 2;
      // This polls, since node:http2 takes over the socket's events.
      const timer = nodeClock.every(HANDSHAKE_TIMEOUT_MS / halvesLeft, () => {
        if (socket.bytesRead > 0) timer.clear();
        else if (--halvesLeft === 0) {
          socket.destroy(new Error(`no handshake within ${HANDSHAKE_TIMEOUT_MS} ms`));
        }
      });
      socket.once("close", () => timer.clear());
      return { socket, secure: false };
    },
  });
  return plain;
}

/**
 * Reads OTEL_RESOURCE_ATTRIBUTES, "key=value,key=value", as etcd's Go SDK does. The JavaScript SDK
 * would silently drop the whole list for one "=" in a value, or one malformed pair.
 */
function parseResourceAttributes(list: string, logger: Logger): Record<string, string> {
  const warn = (error: string) => logger.warn("malformed OTEL_RESOURCE_ATTRIBUTES", { error });
  const attributes = new Map<string, string>();
  for (const pair of list.split(",")) {
    const at = pair.indexOf("=");
    const [key, value] = [pair.slice(0, Math.max(0, at)).trim(), pair.slice(at + 1).trim()];
    if (key === "") {
      if (pair.trim() !== "") warn(`${JSON.stringify(pair)} is left out: write key=value`);
      continue;
    }
    try {
      attributes.set(key, decodeURIComponent(value));
    } catch {
      warn(`the value of ${JSON.stringify(key)} is taken as it is: write "%" as "%25"`);
      attributes.set(key, value);
    }
  }
  return Object.fromEntries(attributes);
}
