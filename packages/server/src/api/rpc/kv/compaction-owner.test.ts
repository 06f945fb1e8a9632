import { apiError } from "@kvorum/api";
import { BackendError } from "@kvorum/backends";
import { MvccError, Store } from "@kvorum/mvcc";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEmbedded } from "../../../embed.ts";
import { CompactionOwner } from "./compaction-owner.ts";

test("a physical compaction that is repeated is refused only when the first is done", async () => {
  const server = await startEmbedded({ backend: "memory" });
  onTestFinished(() => server.stop());
  const ask = async (path: string, request: object) => {
    const init = { method: "POST", body: JSON.stringify(request) };
    return (await fetch(`http://${server.endpoints[0]}/v3/kv/${path}`, init)).text();
  };
  await ask("put", { key: "YQ==" });
  await ask("compaction", { revision: 2 });
  let end = (): void => {};
  const done = vi.spyOn(Store.prototype, "compactionsDone");
  onTestFinished(() => done.mockRestore());
  done.mockReturnValue(
    new Promise((resolve) => {
      end = () => resolve(undefined);
    }),
  );
  const responses: string[] = [];
  const repeated = ask("compaction", { revision: 2, physical: true }).then((text) =>
    responses.push(text),
  );
  await expect.poll(() => done).toHaveBeenCalled();
  expect(await ask("compaction", { revision: 2 })).toContain("has been compacted");
  expect(responses).toEqual([]);
  end();
  await repeated;
  expect(responses[0]).toContain("has been compacted");
});

const CLOSED = new MvccError("CLOSED", "the store was closed during a compaction");
const storeEndingWith = (error: unknown) => ({ compactionsDone: async () => error });

/** The owner of a physical compaction, and what its client is told. */
function ownerAt(opened: object) {
  let tell = (_text: string): void => {};
  const told = new Promise<string>((resolve) => {
    tell = resolve;
  });
  const call = { respond: () => tell("done"), fail: (_code: number, text: string) => tell(text) };
  const responder = { withHeader: (bytes: Uint8Array) => bytes };
  return { owner: new CompactionOwner(call as never, true, { opened, responder } as never), told };
}

test.each([
  [new BackendError("IO", "the disk is gone"), "the disk is gone"],
  [CLOSED, "etcdserver: server stopped"],
])("a repeated one is not taken for done after %s", async (error, text) => {
  const { owner, told } = ownerAt({ store: storeEndingWith(error) });
  owner.failed(apiError("compacted"));
  expect(await told).toBe(text);
});

test("one that a leader's snapshot ends is done when it is in the new store", async () => {
  const opened = { store: storeEndingWith(CLOSED) };
  const { owner, told } = ownerAt(opened);
  owner.applied({ kind: "compaction", done: Promise.reject(CLOSED) } as never);
  opened.store = storeEndingWith(undefined);
  expect(await told).toBe("done");
});
