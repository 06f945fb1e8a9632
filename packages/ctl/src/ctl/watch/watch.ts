import { hasLostBytes } from "@kvorum/base";
import { badArguments, CtlError } from "../../cli/ctl-error.ts";
import type { Io } from "../../cli/io.ts";
import { type CtlContext, ctlVerb } from "../context.ts";
import { showWatch } from "./show-watch.ts";
import { watchInteractively } from "./watch-interactive.ts";
import { splitWatch, startWatch, watchFlags } from "./watch-request.ts";

export const watch = ctlVerb({
  name: "watch",
  usage: "watch [options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
  dataArgs: 1,
  summary: "Watches events stream on keys or prefixes",
  flags: watchFlags,
  async run(context, { args, flags, separator }) {
    const fromEnvironment = environmentKeys(context);
    if (flags.interactive) {
      const { interactive: _, ...others } = flags;
      if (args.length > 0 || Object.values(others).some(Boolean)) {
        throw badArguments(
          "with --interactive, write keys and flags in each watch line of the input",
        );
      }
      await watchInteractively(context, await context.client(), fromEnvironment);
      return;
    }
    const { keys, command } = splitWatch({ args, separator }, fromEnvironment);
    const client = await context.client();
    await showWatch(context, startWatch(client, keys, flags), command);
    throw new CtlError("interrupted", "watch is canceled by the server");
  },
});

/** ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END. @throws CtlError "badArguments" */
function environmentKeys({ io }: CtlContext): readonly string[] {
  const key = readVariable(io, "WATCH_KEY");
  const end = readVariable(io, "WATCH_RANGE_END");
  if (key === "" && end !== "") {
    const text = `ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${JSON.stringify(end)}`;
    throw badArguments(text);
  }
  return [key, end].filter((one) => one !== "");
}

function readVariable({ env }: Io, name: string): string {
  const variable = env[`ETCDCTL_${name}`] ? `ETCDCTL_${name}` : `KVORUMCTL_${name}`;
  const text = env[variable] ?? "";
  if (!hasLostBytes(text)) return text;
  throw badArguments(`${variable} is not UTF-8: write other bytes as "\\xfc" with --interactive`);
}
