import { nodeClock } from "@kvorum/base/node";
import { ProgressBar } from "@kvorum/base/progress";
import type { TlsOptions } from "@kvorum/client";
import { readMetrics } from "@kvorum/client/relay";
import { CtlError } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { systemText } from "../../output/system-text.ts";
import { type CtlContext, ctlVerb } from "../context.ts";
import {
  modelOf,
  openClients,
  randomKeys,
  requireNoKeys,
  type Tidying,
  tidyingFlags,
  tidyUp,
} from "./check-keys.ts";
import { CountedPermits, errorLines, runLoad } from "./load.ts";

/** etcdctl's: pairs to put, and clients that put them. */
const MODELS = {
  s: { pairs: 10_000, clients: 50 },
  m: { pairs: 100_000, clients: 200 },
  l: { pairs: 1_000_000, clients: 500 },
  xl: { pairs: 3_000_000, clients: 1_000 },
};

const KEY_BYTES = 512;
const VALUE_BYTES = 512;

export const checkDatascale = ctlVerb({
  name: "datascale",
  usage: "datascale [options]",
  summary:
    "Check the memory usage of holding data for different workloads on a given server endpoint.",
  description:
    "If no endpoint is provided, localhost will be used. If multiple endpoints are provided, first endpoint will be used.",
  flags: {
    load: flag.string(
      "The datascale check's workload model. Accepted workloads: s(small), m(medium), l(large), xl(xLarge)",
      "s",
      { choices: ["small", "medium", "large", "xLarge"] },
    ),
    prefix: flag.string(
      "The prefix for writing the datascale check's keys.",
      "/etcdctl-check-datascale/",
    ),
    ...tidyingFlags,
  },
  argsUsed: 0,
  run: (context, { flags }) => {
    return measureMemory(context, { ...modelOf(MODELS, flags.load), ...flags });
  },
});

export interface DatascaleOptions extends Tidying {
  readonly pairs: number;
  readonly clients: number;
  readonly prefix: string;
}

/** Measures the first endpoint's memory for a number of pairs, then deletes them. */
export async function measureMemory(context: CtlContext, options: DatascaleOptions): Promise<void> {
  const { io } = context;
  const { pairs, prefix } = options;
  const { tls } = await context.clientOptions();
  const clients = await openClients(context, options.clients);
  const [first] = clients;
  await requireNoKeys(first!, prefix);
  const endpoint = context.endpoints[0]!;
  const bytesBefore = await residentMemory(endpoint, tls);
  const what = `${pairs} key-value pairs, ${KEY_BYTES + VALUE_BYTES} bytes per key-value`;
  io.stdout.write(
    `Start data scale check for work load [${what}, ${clients.length} concurrent clients].\n`,
  );
  const bar = new ProgressBar(io.stderr, "check", { amount: String });
  let done = 0;
  const { errors } = await runLoad({
    clients,
    clock: nodeClock,
    turns: new CountedPermits(pairs),
    nextKey: randomKeys(prefix, KEY_BYTES),
    value: Buffer.alloc(VALUE_BYTES),
    onDone: () => bar.update(++done, pairs),
  });
  bar.stop();
  const bytesAfter = await residentMemory(endpoint, tls);
  await tidyUp(context, first!, options);
  if (errors.size > 0) {
    io.stdout.write(`${errorLines(errors).join("\n")}\n`);
    throw new CtlError("error", "");
  }
  const usedMb = (bytesAfter - bytesBefore) / (1_024 * 1_024);
  io.stdout.write(`PASS: Approximate system memory used : ${usedMb.toFixed(2)} MB.\n`);
}

const METRIC = /^process_resident_memory_bytes ([0-9.e+]+)$/m;
/** A member responds at once; one that does not has other troubles than its memory. */
const TIMEOUT_MS = 10_000;

/** Bytes of memory that the member at `endpoint` holds, from its metrics. @throws CtlError */
export async function residentMemory(
  endpoint: string,
  tls: TlsOptions | undefined,
): Promise<number> {
  const scheme = tls === undefined ? "http" : "https";
  const url = `${/^https?:\/\//.test(endpoint) ? endpoint : `${scheme}://${endpoint}`}/metrics`;
  const options = { tls, timeoutMs: TIMEOUT_MS, clock: nodeClock };
  const text = await readMetrics(endpoint, options).catch((cause: unknown) => {
    const reason = systemText(cause).replace(/^.* can't be read: /, "");
    throw new CtlError("error", `can't read ${url}: ${reason}`, { cause });
  });
  const bytes = Number(METRIC.exec(text)?.[1]);
  if (bytes > 0) return bytes;
  throw new CtlError("error", `${url} has no process_resident_memory_bytes`);
}
