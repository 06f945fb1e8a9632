import { nodeClock as clock } from "@kvorum/base/node";
import type { DiagnosticsConfig, TracingConfig } from "../../shared/config/config.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { Metrics } from "../../shared/observe/metrics.ts";
import { AuditLog } from "./audit/audit-log.ts";
import { AuditQueue } from "./audit/audit-queue.ts";
import { AuditThread } from "./audit/audit-thread.ts";
import type { RequestOutputs } from "./request-observer.ts";
import type { CallTracer } from "./tracing/call-tracer.ts";

/** Opens the audit log and the tracer, if their flags are set. @throws Error with the remedy */
export async function openRequestOutputs(
  { audit, tracing }: DiagnosticsConfig,
  { logger, metrics }: { readonly logger: Logger; readonly metrics: Metrics },
): Promise<RequestOutputs> {
  const tracer = tracing && (await openTracer(tracing, logger));
  let queue: AuditQueue | undefined;
  if (audit !== undefined) {
    const { auditLines } = metrics.labelled;
    const counters = { written: auditLines.cell("written"), dropped: auditLines.cell("dropped") };
    queue = new AuditQueue({ file: await AuditThread.open(audit), counters, clock, logger });
    logger.info("opened the audit log", { path: audit.path });
  }
  const log = queue && new AuditLog(queue, clock);
  let closed: Promise<unknown> | undefined;
  return {
    audit: log,
    tracer,
    async close() {
      closed ??= Promise.all([log?.close().then(() => queue?.close()), tracer?.close()]);
      await closed;
    },
  };
}

/** The SDK is loaded only here. It opens no connection before its first export. */
async function openTracer(config: TracingConfig, logger: Logger): Promise<CallTracer> {
  const { OtlpTracer } = await import("./tracing/otlp-tracer.ts");
  const tracer = new OtlpTracer(config, logger);
  logger.info("distributed tracing setup enabled");
  return tracer;
}
