import { messageOf } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import type { Logger } from "../../../shared/observe/logger.ts";
import { readConfiguredFile } from "../../../shared/tls/watched-files.ts";
import { type Limit, parseLimits, type Rules, SECTIONS } from "./parse-limits.ts";

/** The file of --limits-file, which is read again when it has changed. */
export class LimitsFile {
  /** The content of the last file that was valid. */
  rules: Rules;
  /** Why the present file is not in effect; undefined if it is. */
  error: string | undefined;
  readonly #path: string;
  readonly #logger: Logger;
  /** What the last check has read, and whether it has been parsed. */
  #seen: { readonly bytes: Buffer; readonly isParsed: boolean } | undefined;
  #isReading = false;

  /** @throws Error that names the file, the line and the remedy */
  constructor(path: string, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
    this.#seen = { bytes: readConfiguredFile(path), isParsed: true };
    this.rules = this.#parse(this.#seen.bytes);
  }

  /**
   * Call it periodically; it never rejects. A change counts only when the next check finds the file
   * unchanged, since a file that is being written may be valid with half of its limits.
   */
  async check(): Promise<void> {
    // A disk that hangs gets one thread of the pool, and no more.
    if (this.#isReading) return;
    this.#isReading = true;
    const before = this.#seen;
    this.#seen = undefined;
    try {
      const bytes = await nodeFileSystem.readFile(this.#path);
      const isSteady = before?.bytes.equals(bytes) === true;
      this.#seen = { bytes, isParsed: isSteady };
      if (!isSteady || before.isParsed) return;
      const rules = this.#parse(bytes);
      keepCounts(this.rules, rules);
      this.rules = rules;
      this.error = undefined;
    } catch (cause) {
      const error = messageOf(cause);
      if (error !== this.error) this.#logger.error(KEPT, { path: this.#path, error });
      this.error = error;
    } finally {
      this.#isReading = false;
    }
  }

  #parse(bytes: Uint8Array): Rules {
    const path = this.#path;
    const parsed = parseLimits(bytes);
    if (parsed.kind === "error") throw new Error(`${path} ${parsed.message}`);
    const { prefixes, clients } = parsed.rules;
    this.#logger.info("read the limits file", {
      path,
      prefixes: prefixes.size,
      clients: clients.size,
    });
    return parsed.rules;
  }
}

const KEPT = "the limits file can't be used, so the former limits stay";

/** Every limit of a file. */
export function limitsOf(rules: Rules) {
  return SECTIONS.flatMap((section) =>
    [...rules[section]].flatMap(([name, rule]) =>
      Object.entries<Limit>(rule).map(([key, limit]) => ({ section, name, key, limit })),
    ),
  );
}

function keepCounts(before: Rules, now: Rules): void {
  for (const { section, name, key, limit } of limitsOf(now)) {
    const rule: Partial<Record<string, Limit>> | undefined = before[section].get(name);
    limit.refusals = rule?.[key]?.refusals ?? 0;
    limit.delays = rule?.[key]?.delays ?? 0;
  }
}
