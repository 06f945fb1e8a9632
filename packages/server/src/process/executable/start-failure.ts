// A failed start as a sentence and a remedy. The log keeps etcd's texts, which mostly lack the remedy.

import { BackendError, isEngineName } from "@kvorum/backends";
import { isError, REPAIR_MEMBER, stackOf } from "@kvorum/base";
import type { Config } from "../../shared/config/config.ts";
import { hrefsOf } from "../../shared/config/listen-url.ts";
import type { ParseResult } from "../../shared/config/parse-config.ts";

const SEE_FLAGS = "Correct that setting; kvorum --help lists them all.";
const SEE_MANUAL = "More: docs/operations/recovery.md#a-member-that-does-not-start";

/** The text for a configuration that was refused. */
export function explainRefusedConfig(parsed: Extract<ParseResult, { kind: "error" }>): string {
  const last = parsed.notices.findLast(({ level, fields }) => level === "fatal" || fields?.error);
  const variable = last?.fields?.["environment-variable"];
  if (variable !== undefined) {
    const reason = `the variable ${variable} and its flag are both set`;
    return failureText(reason, `Leave out the flag, or run: unset ${variable}`);
  }
  const reason = String(parsed.lines[0] ?? last?.fields?.error ?? last?.message);
  return failureText(reason, remedyForSetting(reason) ?? SEE_FLAGS);
}

/** The text for a start that failed with a valid configuration. */
export function explainFailedStart(reason: string, config: Config): string {
  const remedy = remedyForPort(reason, config) ?? remedyForCluster(reason, config);
  return failureText(reason, remedy ?? remedyForSetting(reason) ?? SEE_MANUAL);
}

/** The text for a log file that can't be opened. */
export function explainUnopenedLog(reason: string): string {
  const remedy =
    "Name a file in a directory that exists and that this user may write to, or stderr.";
  return failureText(reason, remedy);
}

/** The text for a fault that ends the process, before or after it has begun to serve. */
export function explainFault(reason: string): string {
  const remedy = `Fix the cause and start again. If the error recurs, ${REPAIR_MEMBER}.`;
  return `\nKvorum can't go on: ${sentence(reason)}\n${remedy}`;
}

/** The text for a member that learns at its start that its cluster has removed it. */
export function explainRemoval({ member, clustering }: Config): string {
  const remedy =
    clustering.joinUrls.length > 0
      ? `To join again, empty ${member.dataDir} and start this member as before.`
      : "To join again, run kvorumctl member add on a running member. Then start this member " +
        "with an empty data directory and the settings that it prints.";
  return failureText("this member was removed from its cluster", remedy);
}

function failureText(reason: string, remedy: string): string {
  return `\nKvorum did not start: ${sentence(reason)}\n${remedy}`;
}

/** No full stop follows a setting to copy: it would become part of the value. */
function sentence(text: string): string {
  const endsInSetting = /(--[\w-]+ |=)\S+$/.test(text);
  return endsInSetting || /[.?!]\)?$/.test(text) ? text : `${text}.`;
}

function remedyForSetting(reason: string): string | undefined {
  if (reason.startsWith("--advertise-client-urls is required")) {
    return "Add --advertise-client-urls with the URL that clients use; on one machine, the same URL.";
  }
  if (reason.startsWith("Kvorum has no "))
    return "Give it the members' client URLs as --endpoints.";
  if (reason.startsWith("expected IP in URL for binding")) {
    return "Listen on an IP address, such as 127.0.0.1 or 0.0.0.0. Host names belong in advertised URLs.";
  }
  if (
    /^(open|read) .*: (no such file or directory|is a directory)$|^E(ISDIR|NOENT)\b/.test(reason)
  ) {
    return "Give the path of an existing file; a relative one starts at the working directory.";
  }
  if (/^open .*: permission denied$|^EACCES\b/.test(reason)) {
    return "Let the user of this process read that file.";
  }
  return undefined;
}

function remedyForPort(reason: string, { listen }: Config): string | undefined {
  const url = /^can't listen on (\S+): /.exec(reason)?.[1];
  if (url === undefined) return undefined;
  const flags = [
    [listen.peerUrls, "--listen-peer-urls"],
    [listen.clientUrls, "--listen-client-urls, which goes together with --advertise-client-urls"],
    [listen.clientHttpUrls, "--listen-client-http-urls"],
    [listen.metricsUrls, "--listen-metrics-urls"],
  ] as const;
  const flag = flags.find(([urls]) => hrefsOf(urls).includes(url))?.[1];
  return flag && `That URL is set by ${flag}`;
}

function remedyForCluster(reason: string, { member, clustering }: Config): string | undefined {
  const id = /^member (\w+) has already been bootstrapped/.exec(reason)?.[1];
  if (id !== undefined) {
    return `Run kvorumctl member remove ${id} and kvorumctl member add against a running member, then start this one with the settings that member add prints.`;
  }
  if (reason.startsWith("error validating peerURLs")) {
    return "Start with the settings that kvorumctl member add has printed for this member.";
  }
  const isMismatch =
    /^(couldn't find local name .* initial cluster|--initial-\S+ has |failed to resolve )/.test(
      reason,
    );
  if (!isMismatch) return undefined;
  const entries = hrefsOf(clustering.advertisePeerUrls).map((url) => `${member.name}=${url}`);
  return `--initial-cluster must list this member by its --name and its --initial-advertise-peer-urls: ${entries.join(",")}`;
}

/**
 * The stack of a failed start, if an engine module's own code may have caused it. A misspelt name,
 * or a module that is no engine, gets its message alone.
 */
export function moduleStack(error: unknown, { backend }: Config): string | undefined {
  const names = [backend.engine, backend.previousEngine].flatMap((it) => it?.split("?", 1) ?? []);
  return names.every(isEngineName) || isNoEngine(error) ? undefined : stackOf(error);
}

function isNoEngine(error: unknown): boolean {
  const refusal = isError(error) ? error.cause : undefined;
  if (!(refusal instanceof BackendError) || refusal.code !== "ENGINE") return false;
  const { cause } = refusal;
  return !isError(cause) || ("code" in cause && /MODULE_NOT_FOUND$/.test(String(cause.code)));
}
