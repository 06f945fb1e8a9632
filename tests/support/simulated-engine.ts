import { dirname } from "node:path";
import {
  type Backend,
  BackendError,
  BUCKETS,
  type Bucket,
  createMemoryEngine,
  type Engine,
  MemoryDisk,
  type Op,
  type View,
} from "@kvorum/backends";
import { bytesToLatin1, equalBytes, type FileSystem, type Prng } from "@kvorum/base";
import { freeze, type Volume } from "../../packages/backends/src/engines/memory/disk.ts";

/** "corrupt" fails its checksum when it is read. Nothing gives "wrong" away: it is old, or absent. */
type Flaw = "corrupt" | "wrong";

/** The stores of one simulated machine, which outlive its processes. */
export class SimulatedEngine {
  readonly #disk = new MemoryDisk();
  readonly #prng: Prng;
  readonly #stores = new Map<string, SimulatedStore>();
  readonly #opened = new Map<string, SimulatedStore>();

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /**
   * The engine of one process. A file in the engine's directory names the store that has the
   * records, so moving or losing the directory does the same to the records.
   * @param schedule delays a commit
   */
  engineOf(fs: FileSystem, schedule: (apply: () => void) => void): Engine {
    const engine = createMemoryEngine({
      disk: this.#disk,
      schedule,
      pause: () => Promise.resolve(),
    });
    const open: Engine["open"] = async (options) => {
      const { directory } = options;
      const store = (await this.storeIn(fs, directory)) ?? (await this.create(fs, directory));
      this.#opened.set(directory, store);
      return store.wrap(await engine.open({ ...options, directory: store.name }));
    };
    return { ...engine, open };
  }

  async storeIn(fs: FileSystem, directory: string): Promise<SimulatedStore | undefined> {
    try {
      return this.#stores.get(String(await fs.readFile(`${directory}/volume`)));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  lastOpenedIn(directory: string): SimulatedStore | undefined {
    return this.#opened.get(directory);
  }

  /** Commits that have not settled are lost. */
  crash(): void {
    this.#disk.crash();
  }

  async create(fs: FileSystem, directory: string): Promise<SimulatedStore> {
    const name = `volume-${this.#stores.size + 1}`;
    const store = new SimulatedStore(name, this.#disk.volume(name), this.#prng);
    this.#stores.set(name, store);
    await fs.makeDirectory(directory);
    await fs.writeFile(`${directory}/volume`, Buffer.from(name));
    await fs.syncDirectory(directory);
    await fs.syncDirectory(dirname(directory));
    return store;
  }
}

/** A store as it was at some time. */
export interface StoreCopy {
  readonly volume: Volume;
  readonly flaws: ReadonlyMap<string, Flaw>;
}

/** The records of one engine directory. They can be damaged, also while a member has them open. */
export class SimulatedStore {
  readonly name: string;
  readonly #volume: Volume;
  readonly #prng: Prng;
  /** By `idOf`. Writing a record ends its flaw. */
  #flaws = new Map<string, Flaw>();
  #isForgetful = false;

  constructor(name: string, volume: Volume, prng: Prng) {
    this.name = name;
    this.#volume = volume;
    this.#prng = prng;
  }

  /** Whether a record is corrupt, or is not what was committed. */
  get isDamaged(): boolean {
    return this.#flaws.size > 0;
  }

  /** Whether it is yet to forget an operation. */
  get isForgetful(): boolean {
    return this.#isForgetful;
  }

  /** @returns which one; undefined if the store is empty */
  corruptRecord(): string | undefined {
    const record = this.#anyRecord();
    if (record !== undefined) this.#flaws.set(idOf(record), "corrupt");
    return record && idOf(record);
  }

  /** @returns which one; undefined if the store is empty */
  loseRecord(): string | undefined {
    const record = this.#anyRecord();
    if (record === undefined) return undefined;
    this.#volume.buckets[record.bucket].delete(record.key);
    this.#flaws.set(idOf(record), "wrong");
    return idOf(record);
  }

  /** The next commit leaves out one of its operations, and succeeds. */
  forgetOperation(): void {
    this.#isForgetful = true;
  }

  empty(): void {
    for (const bucket of BUCKETS) this.#volume.buckets[bucket].clear();
    this.#volume.sizeBytes = 0;
    this.#flaws.clear();
  }

  copy(): StoreCopy {
    const volume = { ...this.#volume, buckets: freeze(this.#volume) };
    return { volume, flaws: new Map(this.#flaws) };
  }

  rollBack({ volume, flaws }: StoreCopy): void {
    this.#volume.buckets = freeze(volume);
    this.#volume.sizeBytes = volume.sizeBytes;
    this.#flaws = new Map(flaws);
  }

  wrap(backend: Backend): Backend {
    return {
      capabilities: backend.capabilities,
      get: (bucket, key) => {
        const value = backend.get(bucket, key);
        checkRecords(this.#flaws, bucket, [key]);
        return value;
      },
      commit: (ops) => this.#commit(backend, ops),
      view: () => this.#view(backend),
      stat: () => backend.stat(),
      defragment: (...args) => backend.defragment(...args),
      close: () => backend.close(),
    };
  }

  #commit(backend: Backend, ops: readonly Op[]): Promise<void> {
    if (!this.#isForgetful && !this.isDamaged) return backend.commit(ops);
    const forgotten = this.#isForgetful ? ops[this.#prng.below(ops.length || 1)] : undefined;
    return backend.commit(ops.filter((op) => op !== forgotten)).then(() => {
      if (forgotten !== undefined) this.#isForgetful = false;
      for (const op of ops) {
        const record = { bucket: op.bucket, key: bytesToLatin1(op.key) };
        const stored = this.#volume.buckets[record.bucket].get(record.key);
        const isEqual = stored && op.value ? equalBytes(stored, op.value) : stored === op.value;
        if (op !== forgotten) this.#flaws.delete(idOf(record));
        else if (!isEqual) this.#flaws.set(idOf(record), "wrong");
      }
    });
  }

  async #view(backend: Backend): Promise<View> {
    const flaws = new Map(this.#flaws);
    const view = await backend.view();
    if (flaws.size === 0) return view;
    return {
      async *scan(bucket, range) {
        for await (const batch of view.scan(bucket, range)) {
          checkRecords(flaws, bucket, batch.keys);
          yield batch;
        }
      },
      close: () => view.close(),
    };
  }

  /** Half of the draws go to the small buckets, which have few of the records. */
  #anyRecord(): RecordName | undefined {
    const { buckets } = this.#volume;
    const isKey = buckets.key.size > 0 && this.#prng.below(2) === 0;
    const records = BUCKETS.filter((bucket) => (bucket === "key") === isKey).flatMap((bucket) =>
      buckets[bucket].keysArray().map((key) => ({ bucket, key })),
    );
    return records[this.#prng.below(records.length || 1)];
  }
}

interface RecordName {
  readonly bucket: Bucket;
  /** In latin1. */
  readonly key: string;
}

function idOf({ bucket, key }: RecordName): string {
  return `${bucket}/${encodeURIComponent(key)}`;
}

/** The memory engine has no checksums, so this stands in for those of the real engines. */
function checkRecords(
  flaws: ReadonlyMap<string, Flaw>,
  bucket: Bucket,
  keys: readonly Uint8Array[],
): void {
  if (flaws.size === 0) return;
  const ids = keys.map((key) => idOf({ bucket, key: bytesToLatin1(key) }));
  const id = ids.find((each) => flaws.get(each) === "corrupt");
  if (id !== undefined) throw new BackendError("CORRUPT", `record ${id} fails its checksum`);
}
