import { etcdserverpb, ProposalField } from "@kvorum/api";
import { createPrng, type FileSystem } from "@kvorum/base";
import { testSeeds } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { put } from "../support/rpc.ts";
import { SimulatedMember } from "../support/simulated-member.ts";

async function contentOf(fs: FileSystem, path: string): Promise<string[]> {
  if (!(await fs.stat(path))!.isDirectory) return [`${path} ${(await fs.readFile(path)).toHex()}`];
  const content = [path];
  for (const name of await fs.list(path)) content.push(...(await contentOf(fs, `${path}/${name}`)));
  return content;
}

/** Writes enough for several WAL segments and .snap files, unless the member fails. */
async function write(node: SimulatedMember, count: number): Promise<void> {
  const fields = put({ key: Buffer.from("k"), value: Buffer.alloc(2_000, count) });
  const request = etcdserverpb.PutRequest.encode(fields).finish();
  for (let done = 0; done < count && node.faults.length === 0; done++) {
    node.member.consensus.proposer.propose(ProposalField.put, request, {
      applied() {},
      failed() {},
    });
    await node.clock.run(2);
  }
}

/**
 * A member founds an empty cluster below its volume, which is mounted at a random moment.
 * @returns what is on the volume before and after, and the member's faults
 */
async function mountLate(seed: number, { holds }: { holds: boolean }) {
  const prng = createPrng(seed);
  const node = new SimulatedMember(prng);
  const fs = node.fileSystem;
  const settled = async <Value>(work: Promise<Value>): Promise<Value> => {
    await node.clock.run(500);
    return work;
  };
  if (!holds) fs.holdDirectory = () => new DisposableStack();
  await node.start();
  await write(node, 10 + prng.below(50));
  await node.stop();
  await settled(fs.makeDirectory("/volume"));
  const path = ["/data", "/data/member"][prng.below(2)]!;
  const mount = () => fs.mount({ path, source: "/volume" });
  mount();
  const before = await settled(contentOf(fs, "/volume"));

  await node.start();
  await write(node, prng.below(50));
  mount();
  await write(node, 100);
  await node.clock.run(1_000);
  await Promise.allSettled([node.stop()]);
  mount();
  return { before, after: await settled(contentOf(fs, "/volume")), faults: node.faults };
}

test.each(testSeeds(2))(
  "a member leaves a volume that is mounted late as it is: %i",
  async (seed) => {
    const { before, after, faults } = await mountLate(seed, { holds: true });
    expect(after).toEqual(before);
    expect(String(faults[0])).toContain("or a volume was mounted over it");
  },
);

test("a member that does not hold its directory is caught", async () => {
  const { before, after } = await mountLate(1, { holds: false });
  expect(after).not.toEqual(before);
});
