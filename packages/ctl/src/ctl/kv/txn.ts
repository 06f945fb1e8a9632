import { isUtf8 } from "node:buffer";
import { goQuote, messageOf } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { type Bytes, type Comparison, type Op, op } from "@kvorum/client";
import { badArguments, CtlError } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { splitWords } from "../../cli/go-words.ts";
import { readable, refusePastedQuotes } from "../../cli/input-line.ts";
import type { Io } from "../../cli/io.ts";
import { LineReader } from "../../cli/line-reader.ts";
import { readFlags } from "../../cli/read-flags.ts";
import { refuseSurplus } from "../../cli/refuse-surplus.ts";
import { scanArguments } from "../../cli/scan-arguments.ts";
import { warn } from "../../cli/warn.ts";
import { ctlVerb } from "../context.ts";
import { del, deleteFlags, readDelete } from "./delete.ts";
import { get, getFlags, readGet } from "./get.ts";
import { parseCompare } from "./parse-compare.ts";
import { put, putFlags, readPut } from "./put.ts";

export const txn = ctlVerb({
  name: "txn",
  usage: "txn [options]",
  summary: "Txn processes all the requests in one transaction",
  description: `Txn reads multiple etcd requests from standard input and applies them as a single atomic transaction.

A transaction consists of three components:
1) a list of conditions,
2) a list of requests to apply if all the conditions are true,
3) a list of requests to apply if any condition is false.

Example interactive stdin usage:

---
kvorumctl txn -i
# compares:
mod("key1") > "0"

# success requests (get, put, delete):
put key1 "overwrote-key1"

# failure requests (get, put, delete):
put key1 "created-key1"
put key2 "some extra key"
---`,
  flags: {
    interactive: flag.bool("Input transaction in interactive mode", false, { shorthand: "i" }),
  },
  async run(context, { args, flags }) {
    if (args.length !== 0) throw badArguments("txn command does not accept argument");
    const { io } = context;
    const prompt = (text: string) => {
      if (flags.interactive) io.stdout.write(`${text}\n`);
    };
    const { kv } = await context.client();
    const lines = new LineReader(io.stdin);
    prompt("compares:");
    const compare: Comparison[] = [];
    for await (const line of readBlock(lines, io)) compare.push(parseCompare(line));
    prompt("success requests (get, put, del):");
    const success = await readOps(lines, io);
    prompt("failure requests (get, put, del):");
    const failureOps = await readOps(lines, io);
    await refuseRest(lines, io);
    context.display.show("txn", await kv.txn({ compare, success, failure: failureOps }));
  },
});

/** Limits of the command line's input. */
const limits = {
  /** How long text may still follow a transaction in a pipe that stays open. Own figure. */
  pipedRestMs: 3_000,
  /** The same at a terminal, where only text that was pasted with it counts. */
  pastedRestMs: 100,
} as const;

/**
 * Text behind the third part shows that an empty line too many has shifted the parts. The input may
 * stay open until the response comes, so the wait for its end is limited.
 * @throws CtlError "invalidInput"
 */
async function refuseRest(lines: LineReader, { isInputTerminal }: Io): Promise<void> {
  const waitMs = isInputTerminal ? limits.pastedRestMs : limits.pipedRestMs;
  const text = await new Promise<string | undefined>((resolve, reject) => {
    const timer = nodeClock.after(waitMs, () => resolve(undefined));
    lines
      .nextText()
      .then(resolve, reject)
      .finally(() => timer.clear());
  });
  if (text === undefined) return;
  // At a terminal, anything but a request is meant for the shell.
  if (isInputTerminal && !/^(put|get|del)\s/.test(text)) return;
  const reason = "each empty line ends a part, and the third ends the transaction";
  const problem = `${goQuote(readable(text))} stands behind the transaction, so nothing was sent`;
  throw new CtlError("invalidInput", `${problem}: ${reason}`);
}

/** Lines up to an empty one. @throws CtlError "invalidInput" when the input ends before */
async function* readBlock(lines: LineReader, io: Io): AsyncGenerator<string, void, undefined> {
  for (;;) {
    const raw = await lines.line();
    if (raw === undefined) throw new CtlError("invalidInput", ENDS_EARLY);
    // Not `trim`: it takes the last byte of "à" for a space.
    const line = raw.replaceAll(SPACES_AROUND, "");
    if (line === "") return;
    refusePastedQuotes(line);
    if (!isUtf8(Buffer.from(line, "latin1"))) warn(io, `${readable(line)}${RAW}`);
    yield line;
  }
}

const SPACES_AROUND = /^[\t\v\f\r ]+|(?<![\t\v\f\r ])[\t\v\f\r ]+$/g;
const ENDS_EARLY = "EOF: each of the three parts ends with an empty line, the last one as well";
const RAW = ": this is not UTF-8, and its bytes are taken as they are; save a text as UTF-8";

async function readOps(lines: LineReader, io: Io): Promise<Op[]> {
  const ops: Op[] = [];
  for await (const line of readBlock(lines, io)) ops.push(await readOp(line, io));
  return ops;
}

const OPERATIONS = { name: "txn", entries: [get, put, del], globals: {} };

/** One line such as `put key "value"`. @throws CtlError */
async function readOp(line: string, io: Io): Promise<Op> {
  const words = splitWords(line);
  if ("fault" in words) throw invalid(line, words.fault);
  if (words.length < 2) {
    throw new CtlError("invalidInput", `invalid txn compare request: ${readable(line)}`);
  }
  const scanned = orInvalid(line, () => scanArguments(OPERATIONS, words));
  const args: Bytes[] = scanned.args.map((word) => Buffer.from(word, "latin1"));
  orInvalid(line, () => scanned.verb && refuseSurplus(scanned.verb, args));
  if (scanned.verb === get) {
    const { key, options } = readGet(
      args,
      orInvalid(line, () => readFlags(getFlags, scanned.flags)),
    );
    return op.get(key, options);
  }
  if (scanned.verb === put) {
    const flags = orInvalid(line, () => readFlags(putFlags, scanned.flags));
    // `readPut` would take the rest of the input for the value.
    if (args.length < 2 && !flags["ignore-value"]) {
      throw invalid(line, 'put needs a key and a value; write "" for an empty one');
    }
    const { key, value, options } = await readPut(args, flags, io);
    return op.put(key, value, options);
  }
  if (scanned.verb !== del) {
    throw invalid(line, "a request begins with get, put or del");
  }
  const flags = orInvalid(line, () => readFlags(deleteFlags, scanned.flags));
  const { key, options } = await readDelete(args, flags, io);
  return op.delete(key, options);
}

function orInvalid<T>(line: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw invalid(line, messageOf(cause));
  }
}

function invalid(line: string, reason: string): CtlError {
  return new CtlError("invalidInput", `invalid txn request: ${readable(line)} (${reason})`);
}
