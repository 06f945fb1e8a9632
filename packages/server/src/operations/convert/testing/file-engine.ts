import { join } from "node:path";
import { type Bucket, createMemoryEngine, type Engine, type Op } from "@kvorum/backends";
import type { FileSystem } from "@kvorum/base";

type StoredOp = readonly [bucket: Bucket, key: string, value: string | null];

/**
 * A persistent engine on any `FileSystem`, so that a simulated crash hits the store too. Each commit
 * is one file.
 * @param alter changes what a commit stores, to play a faulty engine
 */
export function fileEngine(
  name: string,
  fs: FileSystem,
  alter: (ops: readonly Op[]) => readonly Op[] = (ops) => ops,
): Engine {
  const memory = createMemoryEngine();
  return {
    name,
    capabilities: { ...memory.capabilities, persistent: true },
    async open({ directory }) {
      await fs.makeDirectory(directory);
      const backend = await memory.open({ directory });
      const files = (await fs.list(directory)).filter((file) => file.startsWith(`${name}-`));
      for (const file of files)
        await backend.commit(decode(await fs.readFile(join(directory, file))));
      const apply = backend.commit.bind(backend);
      let commits = files.length;
      backend.commit = async (given) => {
        const ops = alter(given);
        const temporary = join(directory, "tmp");
        await fs.writeFile(temporary, encode(ops));
        await fs.rename(
          temporary,
          join(directory, `${name}-${String(commits++).padStart(4, "0")}`),
        );
        await fs.syncDirectory(directory);
        await apply(ops);
      };
      return backend;
    },
  };
}

function encode(ops: readonly Op[]): Buffer {
  const text = (bytes: Uint8Array) => Buffer.from(bytes).toString("base64");
  const stored = ops.map(
    (op): StoredOp => [op.bucket, text(op.key), op.value ? text(op.value) : null],
  );
  return Buffer.from(JSON.stringify(stored));
}

function decode(file: Buffer): Op[] {
  return (JSON.parse(file.toString()) as StoredOp[]).map(([bucket, key, value]) => ({
    bucket,
    key: Buffer.from(key, "base64"),
    value: value === null ? undefined : Buffer.from(value, "base64"),
  }));
}
