import { readdirSync, readFileSync } from "node:fs";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, it, onTestFinished, vi } from "vitest";
import type { ComparisonOptions } from "../compare/comparison-session.ts";
import { runCommand } from "./run-command.ts";

/**
 * What each command plans to measure, and the JSON that it writes. `--update` rewrites the
 * snapshots. The help is pinned by docs/reference/flags.md.
 */

const { plans } = vi.hoisted(() => ({ plans: [] as ComparisonOptions[] }));

// Every run is interrupted before its first step, so no process is started.
vi.mock("./measuring/interruption.ts", () => ({
  catchInterruption: () => ({ isInterrupted: () => true, release: () => undefined }),
}));
vi.mock("./planning/disk-space.ts", () => ({
  checkDisk: async () => undefined,
  memberBytesOf: () => 0,
}));
vi.mock("node:os", async (original) => ({ ...(await original()), totalmem: () => 2 ** 40 }));
vi.mock("../compare/describe.ts", async (original) => ({
  ...(await original()),
  describeMachine: () => ({}),
  describeTargets: async ({ options }: { options: ComparisonOptions }) => {
    plans.push(options);
    return options.targets.map(({ name, isReference }) => ({ name, isReference }));
  },
}));

const ONE = "--no-etcd --engines lmdb";

it.each([
  ["compare", `${ONE}`],
  ["compare-quick", `${ONE} --quick --members 3 --round-trip 5 --rate 10 --tls`],
  ["compare-sweep", `${ONE} --value-size 65536,256`],
  ["advise", "advise --no-etcd --engines leveldb,lmdb"],
  [
    "advise-quick",
    "advise --no-etcd --engines lmdb,leveldb --quick --prefer disk --value-size 20000",
  ],
  ["advise-exceeds-memory", "advise --no-etcd --engines lmdb,leveldb --quick --exceeds-memory"],
  ["replay", `replay ${ONE}`],
  ["replay-cluster", `replay ${ONE} --quick --members 3 --tls`],
  ["engines", "engines --engines leveldb,lmdb"],
  ["engines-large-values", "engines --engines lmdb --value-size 100000 --rounds 2"],
])("%s", async (name, line) => {
  const [before, directory] = [process.cwd(), scratchDirectory("golden")];
  process.chdir(directory);
  vi.spyOn(console, "log").mockImplementation(() => undefined);
  vi.spyOn(console, "error").mockImplementation(() => undefined);
  vi.spyOn(process, "constrainedMemory").mockReturnValue(0);
  vi.stubEnv("npm_lifecycle_event", undefined);
  onTestFinished(() => {
    vi.restoreAllMocks();
    vi.unstubAllEnvs();
    process.chdir(before);
  });
  await runCommand(line.split(" "));
  const files = readdirSync(directory).sort();
  const json = files.find((file) => file.endsWith(".json"));
  const report = json === undefined ? {} : JSON.parse(readFileSync(json, "utf8"));
  const { workloads = [], options, variables: _, ...rest } = report;
  const { load, rounds, isSecure, moreArgs, watchesMemory, settings } = plans.at(-1)!;
  const lines = [
    files,
    { ...rest, commit: typeof rest.commit, startedAt: typeof rest.startedAt },
    { ...options, tookSeconds: typeof options?.tookSeconds },
    ...workloads,
    { rounds, isSecure, moreArgs, watchesMemory },
    Object.entries(load).sort().join(" "),
    ...settings.map(({ rows, ...setting }) => ({
      ...setting,
      loads: Object.fromEntries(rows.map((row) => [row.name, row.load])),
    })),
  ];
  await expect(`${lines.map((one) => JSON.stringify(one)).join("\n")}\n`).toMatchFileSnapshot(
    `../../testdata/golden/command-${name}.txt`,
  );
});
