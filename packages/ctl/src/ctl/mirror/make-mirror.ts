import { nodeClock } from "@kvorum/base/node";
import { badArguments } from "../../cli/ctl-error.ts";
import { type FlagValues, flag } from "../../cli/flags.ts";
import { type CtlContext, ctlVerb } from "../context.ts";
import { readAuth, readTls } from "../security.ts";
import { Mirror } from "./mirror.ts";

/** How often the number of mirrored keys is printed, as etcdctl does. */
const REPORT_EVERY_MS = 30_000;

const mirrorFlags = {
  prefix: flag.string("Key-value prefix to mirror"),
  rev: flag.int("Specify the kv revision to start to mirror"),
  "max-txn-ops": flag.uint(
    "Maximum number of operations permitted in a transaction during syncing updates.",
    128,
  ),
  "dest-prefix": flag.string(
    "destination prefix to mirror a prefix to a different prefix in the destination cluster",
  ),
  "no-dest-prefix": flag.bool("mirror key-values to the root of the destination cluster"),
  prune: flag.bool("at the start, delete the destination's keys that the source lacks"),
  "keep-extra-keys": flag.bool("start although the destination has keys that the source lacks"),
  "dest-cert": flag.string(
    "Identify secure client using this TLS certificate file for the destination cluster",
  ),
  "dest-key": flag.string("Identify secure client using this TLS key file"),
  "dest-cacert": flag.string(
    "Verify certificates of TLS enabled secure servers using this CA bundle",
  ),
  "dest-insecure-transport": flag.bool("Disable transport security for client connections", true),
  "dest-user": flag.string(
    "Destination username[:password] for authentication (prompt if password is not supplied)",
  ),
  "dest-password": flag.string(
    "Destination password for authentication (if this option is used, --user option shouldn't include password)",
  ),
} as const;

export const makeMirror = ctlVerb({
  name: "make-mirror",
  usage: "make-mirror [options] <destination>",
  summary: "Makes a mirror at the destination etcd cluster",
  flags: mirrorFlags,
  async run(context, { args, flags }) {
    const [destination] = args;
    if (destination === undefined || args.length > 1) {
      throw badArguments("make-mirror takes one destination argument");
    }
    if (flags["no-dest-prefix"] && flags["dest-prefix"] !== "") {
      throw badArguments(
        "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one",
      );
    }
    if (flags.prune && flags["keep-extra-keys"]) {
      throw badArguments(
        "`--prune` and `--keep-extra-keys` cannot be set at the same time, choose one",
      );
    }
    if (flags["max-txn-ops"] === 0) throw badArguments("--max-txn-ops must be at least 1");
    const mirror = new Mirror({
      source: await context.client(),
      destination: await context.clientOf(destination, await security(context, destination, flags)),
      prefix: flags.prefix,
      destinationPrefix: flags["no-dest-prefix"] ? "" : flags["dest-prefix"] || flags.prefix,
      txnOpsMax: flags["max-txn-ops"],
      extraKeys: flags.prune ? "prune" : flags["keep-extra-keys"] ? "keep" : "refuse",
      onWait: ({ message }) => context.io.stderr.write(`waiting for the destination: ${message}\n`),
    });
    const report = () => context.io.stdout.write(`${mirror.copiedCount}\n`);
    const reports = nodeClock.every(REPORT_EVERY_MS, report);
    try {
      const { interrupted } = context.io;
      let from = flags.rev;
      // A revision asked for means that the destination has what came before it.
      if (from > 1) await mirror.resumeAt(from, interrupted);
      else from = await mirror.copyAll(interrupted);
      await mirror.follow(from, interrupted);
    } finally {
      reports.clear();
    }
    report();
  },
});

async function security(
  context: CtlContext,
  destination: string,
  flags: FlagValues<typeof mirrorFlags>,
) {
  const tls = await readTls({
    cert: flags["dest-cert"],
    key: flags["dest-key"],
    cacert: flags["dest-cacert"],
    insecureTransport: flags["dest-insecure-transport"],
    insecureSkipVerify: false,
    endpoints: [destination],
    prefix: "--dest-",
  });
  const auth = await readAuth(context.io, {
    user: flags["dest-user"],
    password: flags["dest-password"],
    prompt: "Destination Password: ",
  });
  return { tls, auth, caFlag: "--dest-cacert" };
}
