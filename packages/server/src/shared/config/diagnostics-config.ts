import { goQuote } from "@kvorum/base";
import type { ConfigProblem } from "./auto-compaction.ts";
import type { DiagnosticsConfig, TracingConfig } from "./config.ts";
import type { FlagValues } from "./flag-value.ts";
import { parseRotation } from "./log-config.ts";

const MILLION = 1_000_000;
/** etcd's text, with its typo. */
const INVALID_TRACING = "distributed tracing configurition is not valid";

/** Reads and checks the flags of the audit log and of tracing. */
export function readDiagnosticsConfig(
  values: FlagValues,
): { readonly kind: "ok"; readonly value: DiagnosticsConfig } | ConfigProblem {
  const audit = readAudit(values);
  if (typeof audit === "string") return { kind: "error", message: audit };
  const tracing = readTracing(values);
  if (typeof tracing === "string") return { kind: "error", message: tracing };
  return { kind: "ok", value: { audit, tracing } };
}

function readAudit(values: FlagValues): DiagnosticsConfig["audit"] | string {
  const path = values.text("audit-log");
  if (path === "") return undefined;
  if (path === "-" || path === "stdout" || path === "stderr") {
    return `--audit-log=${path}: the audit log needs a regular file, such as /var/log/kvorum/audit.log`;
  }
  const rotation = parseRotation(values.text("audit-log-rotation-config-json"));
  if (typeof rotation === "string") return `--audit-log-rotation-config-json: ${rotation}`;
  if (rotation.maxSizeBytes < 0) return "--audit-log-rotation-config-json: maxsize is negative";
  return { path, rotation };
}

function readTracing(values: FlagValues): TracingConfig | undefined | string {
  if (!values.bool("enable-distributed-tracing")) return undefined;
  const rate = values.number("distributed-tracing-sampling-rate");
  if (rate < 0) return `${INVALID_TRACING}: (tracing sampling rate must be positive)`;
  if (rate > MILLION) {
    return `${INVALID_TRACING}: (tracing sampling rate must be less than ${MILLION})`;
  }
  const given = values.text("distributed-tracing-address");
  // etcd passes the address to gRPC, whose default resolver may be named.
  const address = given.replace(/^dns:(\/\/\/)?(?!\d+$)/, "");
  const isHostPort = /^[^/\s]+:\d+$/.test(address) && URL.canParse(`grpc://${address}`);
  if (!isHostPort && !address.startsWith("unix:")) {
    return `--distributed-tracing-address is ${goQuote(given)}, but must be host:port, without a scheme`;
  }
  return {
    address,
    serviceName: values.text("distributed-tracing-service-name"),
    instanceId: values.text("distributed-tracing-instance-id"),
    samplingRatio: rate / MILLION,
  };
}
