import { nodeClock } from "@kvorum/base/node";
import { MessageType } from "@kvorum/raft";
import { expect, test, vi } from "vitest";
import { Pipeline, type PipelineOptions } from "./pipeline.ts";
import { messageOf } from "./testing/messages.ts";

test.each([false, true])(
  "a failed post takes a peer down, unless streams stand: %s",
  async (stand) => {
    const [deactivate, reportUnreachable] = [vi.fn(), vi.fn()];
    const pipeline = new Pipeline({
      clock: nodeClock,
      signal: new AbortController().signal,
      hasStreams: () => stand,
      status: { deactivate },
      host: { reportUnreachable },
      picker: { pick: () => undefined },
      cells: { sendFailures: { value: 0 } },
    } as unknown as PipelineOptions);
    pipeline.add(messageOf({ type: MessageType.Heartbeat, from: 1n, to: 2n, term: 1 }));
    await vi.waitFor(() => expect(reportUnreachable).toHaveBeenCalled());
    expect(deactivate).toHaveBeenCalledTimes(stand ? 0 : 1);
  },
);
