import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { createPrng, type Prng } from "@kvorum/base";
import type { Client } from "@kvorum/client";
import { type ConformanceContext, noise, type Rule } from "../index.ts";
import { runKvorumutl, TrialMember } from "./trial-member.ts";

/**
 * The rules that run a real member on the engine, and do what an operator would. The member's keys
 * and its HashKV must survive each operation.
 */
export const MEMBER_RULES: readonly Rule[] = [
  {
    id: "member-kill",
    text: "a member that is killed under load keeps every acknowledged write",
    likelyCause: "the engine breaks a rule above, or works only in the process that created it",
    define: (context) => define(context, "writes, kill -9 and a restart", killUnderLoad),
  },
  {
    id: "member-compact",
    text: "compaction and defragmentation keep a member's keys and HashKV",
    likelyCause: "deletions or compact lose or revive records",
    define: (context) => define(context, "compaction, defragmentation, kill -9", compact),
  },
  {
    id: "member-restore",
    text: "a snapshot restores to the same keys and HashKV",
    likelyCause: "the store does not move with its directory, or a view is incomplete",
    define: (context) => define(context, "snapshot save and restore", restore),
  },
  {
    id: "member-convert",
    text: "conversion from and to lmdb keeps the keys and HashKV",
    likelyCause: "the store does not move with its directory, or a scan is incomplete",
    define: (context) => define(context, "conversion from lmdb and back", convert),
  },
];

interface Trial {
  readonly context: ConformanceContext;
  readonly isPersistent: boolean;
  readonly backend: string;
  readonly dataDir: string;
  readonly load: Load;
}

function define(context: ConformanceContext, name: string, run: (trial: Trial) => Promise<void>) {
  context.testSlow(name, ({ capabilities }, dataDir) => {
    const load = new Load(context);
    return run({
      context,
      isPersistent: capabilities.persistent,
      backend: context.loadable(),
      dataDir,
      load,
    });
  });
}

async function killUnderLoad(trial: Trial): Promise<void> {
  const { load } = trial;
  await TrialMember.run(trial, async (member) => {
    await load.write(member.client);
    await load.writeUntil(member.client, () => member.kill());
  });
  await TrialMember.run(trial, ({ client }) => load.verify(client, "after kill -9"));
}

async function compact(trial: Trial): Promise<void> {
  const { load } = trial;
  await TrialMember.run(trial, async ({ client }) => {
    const revision = await load.write(client);
    await load.write(client);
    await client.kv.compact(revision, { physical: true });
    await load.write(client);
    await client.maintenance.defragment();
    await load.verify(client, "after a compaction and a defragmentation");
    await load.write(client);
  });
  await TrialMember.run(trial, ({ client }) => load.verify(client, "after a restart"));
}

async function restore(trial: Trial): Promise<void> {
  const { context, backend, load } = trial;
  if (!trial.isPersistent) context.skip("the engine is not persistent");
  const file = `${trial.dataDir}.snap`;
  await TrialMember.run(trial, async ({ client }) => {
    await load.write(client);
    const chunks: Uint8Array[] = [];
    for await (const { blob } of client.maintenance.snapshot()) chunks.push(blob);
    await writeFile(file, chunks);
  });
  const dataDir = `${trial.dataDir}-restored`;
  const flags = [`--backend=${backend}`, `--data-dir=${dataDir}`, "--bump-revision=0"];
  await runKvorumutl("snapshot", "restore", file, ...flags);
  await TrialMember.run({ backend, dataDir }, ({ client }) =>
    load.verify(client, "after a restore"),
  );
}

async function convert({ context, isPersistent, backend, dataDir, load }: Trial): Promise<void> {
  if (!isPersistent) context.skip("the engine is not persistent");
  const lmdb = { backend: "lmdb", dataDir };
  await TrialMember.run(lmdb, async (member) => {
    await load.write(member.client);
    await member.stop();
  });
  await runKvorumutl("convert", `--data-dir=${dataDir}`, `--backend=${backend}`);
  await TrialMember.run({ backend, dataDir }, async (member) => {
    await load.verify(member.client, "after the conversion from lmdb");
    await load.write(member.client);
    await member.stop();
  });
  const previous = `--previous-backend=${backend}`;
  await runKvorumutl("convert", `--data-dir=${dataDir}`, "--backend=lmdb", previous);
  await TrialMember.run(lmdb, ({ client }) => load.verify(client, "after the conversion to lmdb"));
}

const WRITERS = 16;
const WRITES_EACH = 20;
const KEYS_EACH = 12;
const PREFIX = "check/";

/**
 * Runs concurrent writers, each on its own keys, and tracks what the member must hold afterwards.
 */
class Load {
  readonly #context: ConformanceContext;
  readonly #prng: Prng;
  readonly #values = new Map<string, Buffer>();
  /** The keys whose last write was in flight at a kill. Their values are not checked. */
  readonly #unknown = new Set<string>();
  #hashed = { revision: 0, hash: 0 };

  constructor(context: ConformanceContext) {
    this.#context = context;
    this.#prng = createPrng(context.seed);
  }

  /**
   * Puts and deletes keys, and then records the member's HashKV.
   * @returns the member's revision
   */
  async write(client: Client): Promise<number> {
    await eachWriter(async (writer) => {
      for (let i = 0; i < WRITES_EACH; i++) await this.#writeOne(client, writer);
    });
    const { hash, header } = await client.maintenance.hashKv(0);
    this.#hashed = { revision: header.revision, hash };
    this.#context.noteProgress();
    return header.revision;
  }

  /** Calls `kill` while writes are in flight. */
  async writeUntil(client: Client, kill: () => Promise<void>): Promise<void> {
    let writesLeft = WRITERS * WRITES_EACH + this.#prng.below(500);
    let killed: Promise<void> | undefined;
    await eachWriter(async (writer) => {
      while (killed === undefined) {
        await this.#writeOne(client, writer).catch((error: unknown) => {
          if (killed === undefined) throw error;
        });
        if (--writesLeft === 0) killed = kill();
      }
    });
    await killed;
  }

  async verify(client: Client, when: string): Promise<void> {
    const { kvs } = await client.kv.get(PREFIX, { prefix: true });
    const found = new Map(kvs.map(({ key, value }) => [key.toString(), value]));
    for (const key of new Set([...found.keys(), ...this.#values.keys()])) {
      const expected = this.#values.get(key);
      const value = found.get(key);
      const isSame = value !== undefined && expected?.equals(value) === true;
      assert.ok(isSame || this.#unknown.has(key), `${when}, ${key} is not as it was last written`);
    }
    const { revision, hash } = this.#hashed;
    const now = await client.maintenance.hashKv(revision);
    assert.ok(
      now.hash === hash,
      `${when}, HashKV at revision ${revision} is ${now.hash}, not ${hash}`,
    );
    this.#context.noteProgress();
  }

  async #writeOne(client: Client, writer: number): Promise<void> {
    const prng = this.#prng;
    const key = `${PREFIX}${writer}/${prng.below(KEYS_EACH)}`;
    this.#unknown.add(key);
    if (prng.below(5) === 0) {
      await client.kv.delete(key);
      this.#values.delete(key);
    } else {
      const bytesMax = prng.below(50) === 0 ? 1_000_000 : 2_000;
      const value = noise(prng.below(bytesMax), prng.below(2 ** 31));
      await client.kv.put(key, value);
      this.#values.set(key, value);
    }
    this.#unknown.delete(key);
  }
}

async function eachWriter(write: (writer: number) => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(writer)));
}
