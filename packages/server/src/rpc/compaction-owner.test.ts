import { Store } from "@kvorum/mvcc";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEmbedded } from "../embed.js";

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
      end = resolve;
    }),
  );
  const answers: string[] = [];
  const repeated = ask("compaction", { revision: 2, physical: true }).then((text) =>
    answers.push(text),
  );
  await expect.poll(() => done).toHaveBeenCalled();
  expect(await ask("compaction", { revision: 2 })).toContain("has been compacted");
  expect(answers).toEqual([]);
  end();
  await repeated;
  expect(answers[0]).toContain("has been compacted");
});
