import type { ServerResponse } from "node:http";
import { Writable } from "node:stream";
import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import { EntriesEncoder } from "../codec/entries-encoder.ts";
import { appendOf } from "../testing/messages.ts";
import { defaultStreamTimeouts } from "./stream-timeouts.ts";
import { StreamWriter, type StreamWriterOptions } from "./stream-writer.ts";

test.each([
  { bytesPerMs: 2_000, isKept: true },
  { bytesPerMs: 1, isKept: false },
])("30 MB on a link of $bytesPerMs kB a second: kept $isKept", async ({ bytesPerMs, isKept }) => {
  const clock = new SimulatedClock();
  const socket = new Writable({
    writev(parts, done) {
      const bytes = parts.reduce((sum, { chunk }) => sum + chunk.length, 0);
      clock.after(bytes / bytesPerMs, done);
    },
  });
  const onLost = vi.fn();
  const writer = new StreamWriter({
    kind: "message",
    localId: 1n,
    peerId: 2n,
    clock,
    onLost,
    onChange() {},
    entries: new EntriesEncoder(),
    logger: recordingLogger(),
    timeouts: defaultStreamTimeouts,
    status: { activate() {}, deactivate() {} },
    cells: { sentBytes: { value: 0 }, sendFailures: { value: 0 } },
  } as unknown as StreamWriterOptions);
  writer.attach({ socket } as unknown as ServerResponse);
  for (let index = 0; index < 30; index++) {
    writer.add(appendOf({ index, term: 1 }, { count: 1, dataBytes: 1_000_000 }));
  }
  writer.flush();
  clock.every(1_000, () => writer.checkProgress(clock.nowMs()));
  await clock.run(20_000);
  expect([writer.isWorking, onLost.mock.calls.length]).toEqual([isKept, isKept ? 0 : 1]);
  expect(writer.bytesPending).toBe(0);
});
