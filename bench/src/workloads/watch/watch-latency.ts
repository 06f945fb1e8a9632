import { nodeClock } from "@kvorum/base/node";
import { connectAll } from "../../load/connect-all.ts";
import { KeySpace } from "../../load/key-space.ts";
import type { LoadOptions } from "../../load/load-options.ts";
import { type LoadResult, resultOf } from "../../load/load-result.ts";
import { runOpenLoop } from "../../load/open-loop.ts";
import type { Operation } from "../../load/operation.ts";
import { ProtoScan } from "../../load/proto-scan.ts";
import { createSource, SLICE_MS } from "../../load/session.ts";
import { Tally } from "../../load/tally.ts";
import { putOperation } from "../kv/put-operation.ts";
import type { Workload } from "../workload.ts";
import { awaitEvents, openWatch } from "./watching.ts";

const WATCHERS = 100;
const PUTS_PER_SECOND = 1000;
/** Digits of a put's number at the start of its value. */
const NUMBER_DIGITS = 10;

/**
 * How long an event takes: puts at a fixed rate, each carrying its number in its value, to a range
 * that many watch; a latency is from the put's intended start to the event's arrival at a watcher.
 */
export const WATCH_LATENCY: Workload = {
  name: "watch-latency",
  title: `latency of events: ${PUTS_PER_SECOND} puts/s, ${WATCHERS} watchers of all of them`,
  run: ({ load }) => runLatency(load),
};

async function runLatency(load: LoadOptions): Promise<LoadResult> {
  const connections = await connectAll(load);
  const tally = new Tally(SLICE_MS);
  const puts = new Tally(SLICE_MS);
  try {
    const [bytesMin, bytesMax] = load.valueRange ?? [load.valueBytes, load.valueBytes];
    const valueRange = [
      Math.max(bytesMin, NUMBER_DIGITS),
      Math.max(bytesMax, NUMBER_DIGITS),
    ] as const;
    const source = createSource({ ...load, valueRange });
    const keys = new KeySpace({ ...load, count: 1000, prefix: "latency/" });
    const sentMs: number[] = [];
    await openWatchers(connections, keys, tally, (number, arrivedMs) => {
      const startedMs = sentMs[number];
      if (startedMs !== undefined) tally.success(startedMs, arrivedMs);
    });
    const startMs = nodeClock.nowMs() + load.warmupSeconds * 1000;
    const endMs = startMs + load.seconds * 1000;
    tally.measure(startMs, endMs, "begins");
    const operation = numbered(putOperation({ ...source, keys }), sentMs);
    await runOpenLoop({
      connections,
      choose: () => operation,
      tally: puts,
      clock: nodeClock,
      ratePerSecond: PUTS_PER_SECOND,
      openCallsMax: 100_000,
      goesOn: () => nodeClock.nowMs() < endMs,
    });
    await awaitEvents(tally, () => puts.total * WATCHERS - tally.total);
    for (const [what, times] of puts.errors) {
      for (let i = 0; i < times; i++) tally.error(what);
    }
    return resultOf(tally, { seconds: load.seconds, untilMs: endMs, unit: "events" });
  } finally {
    for (const connection of connections) connection.close();
  }
}

/** Writes the put's number over the start of its value and notes when it was sent. */
function numbered(put: Operation, sentMs: number[]): Operation {
  return {
    ...put,
    write(into, at, state) {
      const end = put.write(into, at, state);
      const number = String(sentMs.length).padStart(NUMBER_DIGITS, "0");
      const value = valueStart(into, at, end);
      into.write(number, value, "latin1");
      sentMs.push(state.startedMs);
      return end;
    },
  };
}

const scan = new ProtoScan();

/** `value = 2` of a PutRequest. */
function valueStart(bytes: Buffer, start: number, end: number): number {
  scan.reset(bytes, start, end);
  while (scan.next()) if (scan.field === 2) break;
  return scan.start;
}

async function openWatchers(
  connections: Awaited<ReturnType<typeof connectAll>>,
  keys: KeySpace,
  tally: Tally,
  onNumber: (number: number, arrivedMs: number) => void,
): Promise<void> {
  const record = new ProtoScan();
  const opened = Array.from({ length: WATCHERS }, (_, i) =>
    openWatch(connections[i % connections.length]!, {
      watchers: 1,
      key: keys.key(0),
      rangeEnd: keys.key(keys.count),
      onEvents: () => undefined,
      onRecord(bytes, { start, end }, connection) {
        record.reset(bytes, start, end);
        while (record.next()) if (record.field === 5) break;
        const text = bytes.toString("latin1", record.start, record.start + NUMBER_DIGITS);
        onNumber(Number(text), connection.arrivedMs);
      },
      onFault: (fault) => tally.error(fault),
    }),
  );
  await Promise.all(opened);
}
