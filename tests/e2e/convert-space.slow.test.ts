import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { scaled, scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { expect, onTestFinished } from "vitest";
import { diskEngines } from "../support/engines.ts";
import { ADOPT, convertToEtcd, etcdOf, utl } from "../support/etcd-adoption.ts";
import { onceEach } from "../support/once-each.ts";
import { type ServerProcess, startEtcd, startKvorum } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";
import { takenInTurn } from "../support/turns.ts";

/** At any free space, a conversion ends in a serving member, or is refused and does no harm. */

const MEBIBYTE = 1024 * 1024;
const AMPLE_MEBIBYTES = 256;
/** With less than a segment of the WAL, a refusal may name only what the first step needs. */
const SEGMENT_MEBIBYTES = 64;
/** Every run tries some small sizes and the smallest that is allowed. More rounds add these. */
const FURTHER_MEBIBYTES = Array.from({ length: scaled(1) - 1 }, (_, i) =>
  Math.round((AMPLE_MEBIBYTES * (i + 1)) / (scaled(1) - 1)),
);
/** They fill the last WAL segment so far that a start reserves the next. */
const VALUES = 20;

const etcd = etcdOf("3.7");
const isRootOnLinux = process.platform === "linux" && process.getuid?.() === 0;
const test = isRootOnLinux ? etcd.test : testUnless("only root on Linux can mount a small disk");

interface Member {
  readonly dataDir: string;
  readonly args: readonly string[];
}

interface Scenario {
  readonly name: string;
  /** etcd, or an engine. */
  readonly from: string;
  /** Rejects with the refusal, or resolves to the new program once it serves. */
  readonly convert: (member: Member) => Promise<ServerProcess>;
}

const start = (program: string, member: Member) =>
  program === "etcd" ? startEtcd(etcd.path, member) : startKvorum(program, member);

const [first, second = first, third = first] = takenInTurn(diskEngines(), 3) as [
  string,
  ...string[],
];

/** What the small disk holds. */
const LAYOUTS = ["everything", "only --wal-dir"] as const;

const SCENARIOS: readonly Scenario[] = [
  {
    name: `adoption by ${first}`,
    from: "etcd",
    convert: ({ dataDir, args }) => start(first, { dataDir, args: [...args, ADOPT] }),
  },
  { name: `a restart with ${second}`, from: first, convert: (member) => start(second, member) },
  {
    name: `kvorumutl convert to ${third}`,
    from: second,
    async convert(member) {
      await utl("convert", "--data-dir", member.dataDir, ...member.args, "--backend", third);
      return start(third, member);
    },
  },
  {
    name: "the way back",
    from: third,
    async convert(member) {
      await convertToEtcd(member.dataDir, ...member.args);
      return start("etcd", member);
    },
  },
];

async function using(server: ServerProcess, use: (client: Client) => Promise<void>) {
  const client = new Client({ endpoints: [server.endpoint] });
  try {
    await use(client);
  } finally {
    client.close();
    await server.stop("SIGKILL");
  }
}

/** The member is killed before its store has the last values, so a start must replay them. */
const killedMember = onceEach(async (program: string) => {
  const template = scratchDirectory("template");
  const args = ["--wal-dir", join(template, "wal"), "--backend-batch-interval", "1h"];
  await using(await start(program, { dataDir: join(template, "data"), args }), async (client) => {
    for (let i = 0; i < VALUES; i++) {
      // This commits the store. It also leaves LevelDB no compaction to resume: one would race with
      // every start for the free space, so that the same start succeeds in one run and not the next.
      if (i === VALUES - 3) await client.maintenance.defragment();
      await client.kv.put(`k${i}`, randomBytes(MEBIBYTE));
    }
  });
  return template;
});

function expectAllData(server: ServerProcess): Promise<void> {
  return using(server, async (client) => {
    await client.kv.put("new", "v");
    await client.maintenance.hashKv(0);
    expect((await client.kv.get("k", { prefix: true, countOnly: true })).count).toBe(VALUES);
  });
}

function smallDisk(template: string, holds: (typeof LAYOUTS)[number]) {
  const [disk, ample] = [scratchDirectory("small"), scratchDirectory("ample")];
  execFileSync("mount", ["-t", "tmpfs", "tmpfs", disk]);
  onTestFinished(() => void execFileSync("umount", ["-l", disk]));
  const resize = (bytes: number) => execFileSync("mount", ["-o", `remount,size=${bytes}`, disk]);
  const [dataDir, walDir] = [
    join(holds === "everything" ? disk : ample, "data"),
    join(disk, "wal"),
  ];
  const enlarge = () => resize(1024 * MEBIBYTE);
  /** Lays out a fresh copy of the member, with that much free space. */
  const layOut = (freeMebibytes: number): Member => {
    enlarge();
    for (const [name, path] of Object.entries({ data: dataDir, wal: walDir })) {
      rmSync(path, { recursive: true, force: true });
      mkdirSync(path);
      // The copy frees what was preallocated, so no start can live on that.
      execFileSync("cp", ["-a", "--sparse=always", `${template}/${name}/.`, path]);
    }
    const { blocks, bfree, bsize } = statfsSync(disk);
    resize((blocks - bfree) * bsize + freeMebibytes * MEBIBYTE);
    return { dataDir, args: ["--wal-dir", walDir] };
  };
  const freeMebibytes = () => (statfsSync(disk).bfree * statfsSync(disk).bsize) / MEBIBYTE;
  return { layOut, enlarge, freeMebibytes };
}

/** How much more space a refusal asks for, in whole MiB. At least 1, since its figures are rounded. */
function lackingMebibytes(refusal: string): number {
  const figures = /needs about ([\d.]+) MB .* only ([\d.]+) MB are free/.exec(refusal);
  if (figures === null) return 1;
  return Math.max(1, Math.ceil(((Number(figures[1]) - Number(figures[2])) * 1e6) / MEBIBYTE));
}

// Every run has each scenario and each layout. A release's check has each pair of them.
const CASES = SCENARIOS.flatMap((scenario, i) =>
  takenInTurn([0, 1]).map((turn) => ({ ...scenario, holds: LAYOUTS[(i + turn) % 2]! })),
);

test.each(CASES)(
  "$name, on a small disk that holds $holds",
  async ({ from, convert, holds }) => {
    const { layOut, ...disk } = smallDisk(await killedMember(from), holds);
    let refusal = "";
    const isAllowed = async (freeMebibytes: number): Promise<boolean> => {
      const member = layOut(freeMebibytes);
      const [converted] = await Promise.allSettled([convert(member)]);
      if (converted.status === "fulfilled") return expectAllData(converted.value).then(() => true);
      refusal = String(converted.reason);
      const at = `with ${freeMebibytes} MiB free`;
      // On the smallest disk, the old engine may fail to open before anything is counted.
      expect(refusal, at).toMatch(/not (converted|adopted).* (space|is full)/i);
      if (from === "etcd") {
        // On a small disk etcd's start races with itself: it preallocates two segments at once.
        expect(disk.freeMebibytes(), at).toBeGreaterThan(freeMebibytes - 0.1);
        disk.enlarge();
        return expectAllData(await start(from, member)).then(() => false);
      }
      const [old] = await Promise.allSettled([start(from, member).then(expectAllData)]);
      if (old.status === "fulfilled") return false;
      const [untouched] = await Promise.allSettled([
        start(from, layOut(freeMebibytes)).then(expectAllData),
      ]);
      const harm = `${at}, ${from} failed with ${old.reason} after the refusal ${refusal}`;
      expect(untouched.status, harm).toBe("rejected");
      return false;
    };

    // The second size holds one copy of the WAL, but not two in a row.
    for (const free of [1, VALUES + 4]) expect(await isAllowed(free)).toBe(false);
    // The smallest size that is allowed is the one most likely to fail. The refusals lead to it.
    let allowed = VALUES + 4;
    do {
      allowed = Math.max(SEGMENT_MEBIBYTES, allowed + lackingMebibytes(refusal));
      expect(allowed, refusal).toBeLessThanOrEqual(AMPLE_MEBIBYTES);
    } while (!(await isAllowed(allowed)));
    for (const free of FURTHER_MEBIBYTES) {
      if (!(await isAllowed(free))) expect(free, refusal).toBeLessThan(AMPLE_MEBIBYTES);
    }
    console.log(`allowed from ${allowed} MiB on`);
  },
  900_000,
);
