import { tmpdir } from "node:os";
import { conclusionText, type Verdict } from "@kvorum/conformance/verdict";
import { badArguments, CtlError, failure } from "../cli/ctl-error.ts";
import { flag } from "../cli/flags.ts";
import type { Io } from "../cli/io.ts";
import { formatOf, utlVerb } from "./context.ts";

const FORMATS: Readonly<Record<string, (verdict: Verdict) => string>> = {
  simple: conclusionText,
  json: (verdict) => JSON.stringify(verdict),
};

export const checkEngine = utlVerb({
  name: "check-engine",
  needsFullName: true,
  usage: "check-engine <engine> [options]",
  summary: "Checks that a storage engine keeps a member's data safe",
  description:
    "Checks a storage engine with the conformance kit, and then under a real member.\n" +
    "<engine> is what --backend takes. Checks of syncs need Linux and strace. Power cuts and a\n" +
    "full disk need root; they use temporary file systems in the scratch directory. The exit code\n" +
    "is 1 if a rule fails. A rule that could not be checked does not fail, but the verdict says so.",
  flags: {
    only: flag.strings("Check only these rules, by their names in the verdict (default: all)", []),
    strict: flag.bool("Exit with 1 also if a rule that applies could not be checked"),
    "scratch-dir": flag.string(
      "Directory for the temporary test stores (default: the system's temporary directory)",
    ),
    seed: flag.string(
      "Seed of the random checks, to repeat a run (default: KVORUM_SEED, or random)",
    ),
    "step-timeout": flag.duration("Time after which one step of a check counts as a hang", 60_000),
  },
  async run(context, { args, flags }) {
    const { io } = context;
    const [backend] = args;
    if (!backend || args.length !== 1) {
      throw badArguments("check-engine expects one engine, such as lmdb or ./my-engine.mjs");
    }
    if (!/^\d{0,15}$/.test(flags.seed)) {
      throw badArguments(`--seed ${flags.seed}: give a whole number of up to 15 digits`);
    }
    if (flags["step-timeout"] <= 0)
      throw badArguments("--step-timeout must be above 0, such as 5m");
    const format = formatOf(context, FORMATS);
    const { superviseChecks, UnknownRuleError } = await import("@kvorum/conformance/supervisor");
    const stop = interruption(io);
    let verdict: Verdict;
    try {
      verdict = await superviseChecks({
        backend,
        ...(flags.only.length > 0 && { only: flags.only, guardsData: true }),
        seed: flags.seed === "" ? undefined : Number(flags.seed),
        scratchDir: flags["scratch-dir"] || tmpdir(),
        stepTimeoutMs: flags["step-timeout"],
        signal: stop.signal,
        onRule: (id, number, count) => showProgress(io, `checking ${number}/${count}: ${id}`),
        onResult(text) {
          if (io.stderr.isTerminal) showProgress(io, "");
          // Beside JSON, a run that is cut off still leaves its results so far.
          (format === conclusionText ? io.stdout : io.stderr).write(`${text}\n`);
        },
      });
    } catch (cause) {
      if (cause === stop.signal.reason) throw new CtlError("interrupted", "context canceled");
      throw cause instanceof UnknownRuleError
        ? badArguments(cause.message)
        : failure("error", cause);
    } finally {
      stop.release();
      if (io.stderr.isTerminal) showProgress(io, "");
    }
    io.stdout.write(`${format(verdict)}\n`);
    if (verdict.verdict === "failed") throw new CtlError("error", "the engine failed the check");
    if (verdict.verdict === "incomplete" && flags.strict) {
      throw new CtlError("error", "the check is incomplete, and --strict is set");
    }
  },
});

/**
 * A signal like `io.interrupted` that SIGHUP also aborts, so that closing the terminal still cleans
 * up. Under nohup, SIGHUP stays ignored.
 */
export function interruption(io: Io): { readonly signal: AbortSignal; release(): void } {
  const controller = new AbortController();
  const abort = () => controller.abort();
  io.interrupted.addEventListener("abort", abort);
  if (io.env.KVORUM_NOHUP !== "1") process.on("SIGHUP", abort);
  return { signal: controller.signal, release: () => process.off("SIGHUP", abort) };
}

/** On a terminal each line replaces the last. */
function showProgress({ stderr }: Io, text: string): void {
  stderr.write(stderr.isTerminal ? `\r\x1b[K${text}` : `${text}\n`);
}
