import { badArguments, CtlError } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { ctlVerb } from "../context.ts";
import { parseDecimal } from "../ids.ts";
import { longWait } from "../long-wait.ts";

export const compaction = ctlVerb({
  name: "compaction",
  aliases: ["compact"],
  usage: "compaction [options] <revision>",
  summary: "Compacts the event history in etcd",
  flags: {
    physical: flag.bool("'true' to wait for compaction to physically remove all old revisions"),
  },
  async run(context, { args, flags }) {
    if (args.length !== 1) throw badArguments("compaction command needs 1 argument");
    const revision = parseDecimal(args[0]!);
    if (typeof revision !== "number") throw new CtlError("error", revision.fault);
    const { kv } = await context.client();
    const timeoutMs = flags.physical ? context.wholeStoreTimeoutMs : context.timeoutMs;
    await longWait(context.io, kv.compact(revision, { physical: flags.physical, timeoutMs }));
    context.io.stdout.write(`compacted revision ${revision}\n`);
  },
});
