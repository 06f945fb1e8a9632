import { BackendError } from "@kvorum/backends";
import { SimulatedClock } from "@kvorum/base";
import { expect, it } from "vitest";
import { recordingLogger } from "../shared/observe/testing/recording-logger.ts";
import { defragmentAtStart } from "./defragment-at-start.ts";

const SIZE_BYTES = 5000;
const IN_USE_BYTES = 2000;

async function start(thresholdBytes: number | undefined, refusal?: Error): Promise<string[]> {
  const did: string[] = [];
  let sizeBytes = SIZE_BYTES;
  const backend = {
    stat: () => ({ sizeBytes, sizeInUseBytes: IN_USE_BYTES }),
    defragment: async () => {
      if (refusal !== undefined) throw refusal;
      did.push("defragmented");
      sizeBytes = IN_USE_BYTES;
    },
  };
  await defragmentAtStart(backend, {
    ...(thresholdBytes === undefined ? {} : { defragmentAtStartBytes: thresholdBytes }),
    clock: new SimulatedClock(),
    logger: recordingLogger((_level, message, fields) => {
      did.push(`${message} ${fields["current-db-size-bytes"]}`);
    }),
  });
  return did;
}

it("gives space back from the threshold on", async () => {
  const freeable = SIZE_BYTES - IN_USE_BYTES;
  const done = ["starting defragment 5000", "defragmented", "finished defragment 2000"];
  expect(await start(freeable)).toEqual(done);
  expect(await start(freeable + 1)).toEqual(["Skipping defragmentation 5000"]);
  expect(await start(0)).toEqual([]);
  expect(await start(undefined)).toEqual([]);
});

it("goes on without room for it, and not after another error", async () => {
  expect((await start(1, new BackendError("NO_SPACE", "short"))).at(-1)).toMatch("failed to");
  await expect(start(1, new BackendError("IO", "broken"))).rejects.toThrow("broken");
});
