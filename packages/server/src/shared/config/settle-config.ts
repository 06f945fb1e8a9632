import { goQuote } from "@kvorum/base";
import { buildConfig } from "./build-config.ts";
import type { Config, LoggingConfig } from "./config.ts";
import { dataDirOf, type FlagValues } from "./flag-value.ts";
import { flags } from "./flags.ts";
import { configLimits } from "./limits.ts";
import { defaultLogging, readLogConfig } from "./log-config.ts";
import type { Notice } from "./notice.ts";
import { settleUrls } from "./settle-urls.ts";
import { replacedValues } from "./sources/ignored-input.ts";
import type { SettingSource } from "./sources/setting-source.ts";
import { unknownCipherSuite } from "./tls-names.ts";
import { findUnenforced } from "./unenforced-protections.ts";
import { validate } from "./validate.ts";

/** Where the values of the flags come from, as far as it matters for their meaning. */
export interface ValuesOrigin {
  /** Where --backend is set, or would have to be. */
  readonly engineSource: SettingSource;
  /** --listen-client-urls was given on the command line without --advertise-client-urls. */
  readonly advertiseMissing?: boolean;
  /** Replaces the default advertise URLs of a 0.0.0.0 listener. */
  readonly defaultHost?: string | undefined;
  readonly isCalledEtcd?: boolean;
  /** Notices about the origin, due once the values are known to be right. */
  readonly source?: readonly Notice[];
  /** Says how the node was called. */
  readonly running?: Notice;
}

/** What etcd does with an error depends on when it finds it, which the kind says. */
export type SettledConfig =
  | { readonly kind: "ok"; readonly config: Config }
  | {
      readonly kind: "refused" | "not-started" | "panic";
      readonly message: string;
      readonly logging: LoggingConfig;
    };

/**
 * Builds the configuration from the flags' values, whether they came from the command line, the
 * environment, a file or a program. They are all checked here, in etcd's order.
 * @param notices collects log lines about them
 */
export function settleConfig(
  values: FlagValues,
  origin: ValuesOrigin,
  notices: Notice[],
): SettledConfig {
  // First, since it may explain a refusal below.
  const read = readLogConfig(values);
  if (read.kind !== "ok") {
    const kind = read.kind === "panic" ? "panic" : "refused";
    return { kind, message: read.message, logging: defaultLogging };
  }
  const logging = read.value;
  const urls = settleUrls(values, origin.defaultHost);
  const { givenInitialCluster: initialCluster } = urls;
  const advertiseClientUrls = origin.advertiseMissing ? undefined : urls.advertiseClientUrls;
  const problem =
    validate({ ...urls, values, initialCluster, advertiseClientUrls }, notices) ??
    checkProtections(values, origin);
  if (problem === undefined) notices.push(...(origin.source ?? []));
  for (const flag of flags) {
    if (flag.deprecated === undefined || !values.isGiven(flag.name)) continue;
    notices.push({ level: "warn", message: flag.deprecated });
  }
  if (problem !== undefined) return { kind: "refused", message: problem, logging };
  if (origin.running !== undefined) notices.push(origin.running);
  notices.push(...urls.notices);
  const suite = unknownCipherSuite(values.list("cipher-suites"));
  if (suite !== undefined) {
    const message = `unexpected TLS cipher suite ${goQuote(suite)}`;
    return { kind: "not-started", message, logging };
  }
  const dataDir = dataDirOf(values);
  if (values.text("data-dir") === "") {
    const message = "'data-dir' was empty; using default";
    notices.push({ level: "warn", message, fields: { "data-dir": dataDir } });
  }
  const built = buildConfig(values, {
    ...urls,
    dataDir,
    logging,
    engineSource: origin.engineSource,
    isCalledEtcd: origin.isCalledEtcd ?? false,
  });
  if (built.kind === "error") return { kind: "not-started", message: built.message, logging };
  warnAboutSizes(built.config, notices);
  notices.push(...replacedValues(values));
  return built;
}

function checkProtections(values: FlagValues, origin: ValuesOrigin): string | undefined {
  const problem = findUnenforced(values);
  if (origin.engineSource.kind !== "file") return problem;
  // The remedy must name keys, since flags beside a configuration file are not read.
  const keyOf = (flag: string) => flags.find(({ name }) => `--${name}` === flag)?.yaml ?? flag;
  return problem?.replace(/--[a-z0-9-]+/g, keyOf);
}

function warnAboutSizes(config: Config, notices: Notice[]): void {
  const recommended = configLimits.requestBytesRecommendedMax;
  if (config.limits.requestBytesMax <= recommended) return;
  notices.push({
    level: "warn",
    message: "exceeded recommended request limit",
    fields: {
      "max-request-bytes": config.limits.requestBytesMax,
      "recommended-request-bytes": recommended,
    },
  });
}
