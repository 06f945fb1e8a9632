import { SimulatedClock } from "@kvorum/base";
import { describe, expect, test, vi } from "vitest";
import type { PeerClient, Target } from "../replication/peer/peer-client.ts";
import type { ClusterMember } from "../shared/cluster/cluster-member.ts";
import { memberId } from "../shared/cluster/ids.ts";
import { recordingLogger } from "../shared/observe/testing/recording-logger.ts";
import { checkNotBootstrapped } from "./check-bootstrapped.ts";
import { checkCompatible } from "./check-compatible.ts";
import { findExistingCluster } from "./existing-cluster.ts";
import type { MemberOptions } from "./member-options.ts";

const TOKEN = "tok";
const MEMBERS = new Map([
  ["a", ["http://a:1"]],
  ["b", ["http://b:1", "http://b:2"]],
]);
const SELF = memberId(["http://a:1"], TOKEN);

/** Only what the checks ask of a member's options. */
function optionsWith(peerClient: Partial<PeerClient>): MemberOptions {
  const options: Partial<MemberOptions> = {
    name: "a",
    initialClusterToken: TOKEN,
    learnersMax: 1,
    logger: recordingLogger(),
    clock: new SimulatedClock(),
    peerClient: peerClient as PeerClient,
  };
  return options as MemberOptions;
}

function member(id: bigint, parts: Partial<ClusterMember> = {}): ClusterMember {
  return { id, peerUrls: [`http://${id}`], isLearner: false, name: "", clientUrls: [], ...parts };
}

describe("a member that is to found a cluster", () => {
  const check = (membersAt: (url: string) => readonly ClusterMember[]) =>
    checkNotBootstrapped(
      optionsWith({ getMembers: async ([url]) => ({ clusterId: 1n, members: membersAt(url!) }) }),
      MEMBERS,
    );

  test("is refused when another member knows it with client URLs, at whichever URL", async () => {
    const known = member(SELF, { clientUrls: ["http://a:2"] });
    const membersAt = (url: string) => {
      if (url !== "http://b:2") throw new Error("refused");
      return [known];
    };
    await expect(check(membersAt)).rejects.toThrow(
      `member ${SELF.toString(16)} has already been bootstrapped`,
    );
  });

  test("goes on when it is known without client URLs, unknown, or nobody responds", async () => {
    const unknown = [member(7n, { clientUrls: ["http://c:2"] })];
    const refused = () => {
      throw new Error("refused");
    };
    for (const membersAt of [() => [member(SELF)], () => unknown, refused]) {
      await expect(check(membersAt)).resolves.toBeUndefined();
    }
  });
});

describe("a member that joins a cluster", () => {
  const check = (
    clusterVersions: readonly (string | undefined)[],
    { downgrading = false } = {},
  ) => {
    const others = clusterVersions.map((_, i) => member(BigInt(i)));
    const versionOf = (url: string) => clusterVersions[Number(url.slice("http://".length))];
    const options = optionsWith({
      getVersion: async ({ url }) => {
        const cluster = versionOf(url);
        if (cluster === undefined) throw new Error("refused");
        return { server: "3.7.1", cluster, storage: "3.7.0" };
      },
      getDowngradeEnabled: async ({ url }) => {
        if (versionOf(url) === undefined) throw new Error("refused");
        return downgrading;
      },
    });
    return checkCompatible(options, others, 100);
  };
  const INCOMPATIBLE = "incompatible with current running cluster";

  test.each([[["3.7.0", "3.7.0"]], [["3.0.0"]], [["3.6.0", "not_decided", undefined]]])(
    "may: %j",
    async (versions) => {
      await expect(check(versions)).resolves.toBe(undefined);
    },
  );

  test.each([
    [["3.8.0"]],
    [["2.3.0"]],
    [["3.4.0"]],
    [["4.0.0"]],
    [["3.7.0", "3.8.0"]],
    [["not_decided"]],
    [[undefined]],
  ])("may not: %j", async (versions) => {
    await expect(check(versions)).rejects.toThrow(INCOMPATIBLE);
  });

  test("is told why a member gave no version", async () => {
    const lines: unknown[] = [];
    const refuse = () => Promise.reject(new Error("ECONNREFUSED"));
    const options = {
      ...optionsWith({ getVersion: refuse, getDowngradeEnabled: refuse }),
      logger: recordingLogger((_level, ...line) => lines.push(line)),
    };
    await expect(checkCompatible(options, [member(1n)], 100)).rejects.toThrow(INCOMPATIBLE);
    expect(lines).toEqual([
      ["failed to get version", { address: "http://1", error: "ECONNREFUSED" }],
    ]);
  });

  /** Runs the check in a cluster of three members where only the last responds. */
  function checkBesideSilent(signal?: AbortSignal) {
    const responding =
      <Result>(response: Result) =>
      ({ url, signal: ended }: Target) =>
        new Promise<Result>((resolve, reject) => {
          if (url === "http://3") resolve(response);
          ended?.addEventListener("abort", reject);
        });
    const options = optionsWith({
      getVersion: responding({ server: "3.7.1", cluster: "3.7.0", storage: "3.7.0" }),
      getDowngradeEnabled: responding(false),
    });
    const ended = vi.fn();
    const others = [1n, 2n, 3n].map((id) => member(id));
    checkCompatible({ ...options, signal }, others, 7_000).then(() => ended("may"), ended);
    return { ended, clock: options.clock as SimulatedClock };
  }

  test("waits a second for each silent member, not a time-out", async () => {
    const { ended, clock } = checkBesideSilent();
    await clock.run(2_000);
    expect(ended).toHaveBeenCalledWith("may");
  });

  test("waits for none when its start is given up", async () => {
    const start = new AbortController();
    const { ended, clock } = checkBesideSilent(start.signal);
    start.abort();
    await clock.run(1);
    expect(ended).toHaveBeenCalled();
  });

  test("while a downgrade runs the cluster is one minor version above", async () => {
    await expect(check([undefined, "3.8.0"], { downgrading: true })).resolves.toBe(undefined);
    await expect(check(["3.7.0"], { downgrading: true })).rejects.toThrow("downgrade cancel");
    await expect(check(["3.9.0"], { downgrading: true })).rejects.toThrow(INCOMPATIBLE);
  });

  test("may not when there are more learners than it would allow, itself included", async () => {
    const urls = (id: bigint | number) => [`http://127.0.0.1:${id}`];
    const members = [1n, 2n, 3n].map((id) =>
      member(id, { isLearner: id > 1n, peerUrls: urls(id) }),
    );
    const options = {
      ...optionsWith({
        getMembers: async () => ({ clusterId: 1n, members }),
        getVersion: async () => ({ server: "3.7.1", cluster: "3.7.0", storage: "3.7.0" }),
        getDowngradeEnabled: async () => false,
      }),
      initialCluster: async () => new Map(["b", "c", "a"].map((name, i) => [name, urls(i + 1)])),
    };
    await expect(findExistingCluster({ ...options, learnersMax: 2 })).resolves.toBeDefined();
    await expect(findExistingCluster(options)).rejects.toThrow(
      "too many learner members in cluster: it has 2, and --max-learners is 1",
    );
  });
});
