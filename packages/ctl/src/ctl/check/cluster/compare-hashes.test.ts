import { apiErrorText } from "@kvorum/api";
import { type Client, ClientError } from "@kvorum/client";
import { expect, test } from "vitest";
import { compareHashes } from "./compare-hashes.ts";

/** A member at one attempt. */
interface Store {
  readonly hash: number;
  readonly revision?: number;
  readonly compactRevision?: number;
  readonly keys?: number;
  /** The id in the response of HashKV, if that is another member's. */
  readonly respondsAs?: bigint;
  readonly error?: string;
}

/** Each member is given as its stores, one for each attempt; the last one stays. */
function compare(...members: Store[][]) {
  const links = members.map((stores, i) => {
    const memberId = BigInt(i);
    let attempt = -1;
    const now = () => ({ revision: 10, keys: 1, ...stores[Math.min(attempt, stores.length - 1)]! });
    const headerOf = (id: bigint) => ({ clusterId: 1n, memberId: id, revision: now().revision });
    const get = async (_key: string, { prefix }: { prefix: boolean }) => {
      if (prefix) attempt++;
      return { header: headerOf(memberId), count: now().keys };
    };
    const hashKv = async () => {
      const { hash, compactRevision = -1, error, respondsAs = memberId } = now();
      if (error !== undefined) throw new ClientError("OUT_OF_RANGE", error);
      return { header: headerOf(respondsAs), hash, compactRevision, hashRevision: 0 };
    };
    const client = { kv: { get }, maintenance: { hashKv } } as unknown as Client;
    return { clusterId: 1n, memberId, endpoint: `${i}`, client };
  });
  return compareHashes(links, { timeoutMs: 1, storeBytes: 0 });
}

const compacted = { hash: 2, compactRevision: 5 };

test.each<[string, string, Store[], Store[]]>([
  ["equal hashes", "agree", [{ hash: 1 }], [{ hash: 1 }]],
  ["other hashes", "differ", [{ hash: 1 }], [{ hash: 2 }]],
  ["a member that lacks the last write", "differ", [{ hash: 1 }], [{ hash: 1, revision: 9 }]],
  ["a compaction that one has yet to apply", "agree", [compacted], [{ hash: 1 }, compacted]],
  [
    "a difference after a compaction",
    "differ",
    [compacted],
    [{ hash: 2 }, { ...compacted, hash: 3 }],
  ],
  [
    "a revision that is compacted meanwhile",
    "agree",
    [{ hash: 1 }],
    [{ hash: 0, error: apiErrorText("compacted") }, { hash: 1 }],
  ],
  [
    "a running compaction of a store without keys",
    "agree",
    [{ ...compacted, keys: 0 }],
    [
      { ...compacted, keys: 0, hash: 3 },
      { ...compacted, keys: 0 },
    ],
  ],
  ["a hash that fails", "not compared", [{ hash: 1 }], [{ hash: 1, error: "no disk" }]],
  ["one member behind both URLs", "not compared", [{ hash: 1 }], [{ hash: 1, respondsAs: 0n }]],
])("%s: %s", async (_, result, first, second) => {
  expect(await compare(first, second)).toMatchObject({ result });
});

test("a single member has no other to agree with", async () => {
  expect(await compare([{ hash: 1 }])).toMatchObject({ result: "not compared" });
});
