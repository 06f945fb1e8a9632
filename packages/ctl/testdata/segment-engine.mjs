// A sound engine with the parts of a log-structured store, to plant bugs in: it rotates its log,
// merges closed segments in the background, and lists the live ones in a manifest. Values are also
// kept in memory.
//
//   frame    payload length (4) | payload hash (8) | payload
//   record   key length (4) | value length, or -1 for a tombstone (4) | bucket (1), key | value
import { createHash } from "node:crypto";
import { open, readdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { BackendError, BUCKETS, defineEngine } from "kvorum/engine";

const SEGMENT_BYTES = 2 << 20;
/** So many closed segments, apart from the oldest, are merged into one. */
const MERGED_SEGMENTS = 4;
const HEADER_BYTES = 12;

export const engine = defineEngine({
  name: "segments",
  async open({ directory }) {
    const store = new Segments(directory);
    await store.recover();
    return {
      get: (bucket, key) => store.records.get(keyOf(bucket, key)),
      *scan(bucket, { start, end }) {
        const [first, last] = [keyOf(bucket, start), keyOf(bucket, end)];
        const keys = [...store.records.keys()].filter((key) => key >= first && key < last);
        for (const key of keys.sort()) {
          const value = store.records.get(key);
          if (value !== undefined) yield [Buffer.from(key.slice(1), "latin1"), value];
        }
      },
      write: (ops) => store.write(ops.map((op) => [keyOf(op.bucket, op.key), op.value])),
      compact: () => store.compact(),
      close: () => store.close(),
    };
  },
});

class Segments {
  records = new Map();
  /** The live segments, oldest first. The last is written to. */
  names = [];
  file;
  fileBytes = 0;
  merging;
  manifestWritten = Promise.resolve();
  failure;

  constructor(directory) {
    this.path = (name) => join(directory, name);
  }

  async recover() {
    const found = await readdir(this.path(""));
    const segments = found.filter((name) => name.endsWith(".seg"));
    this.nextNumber = 1 + Math.max(0, ...segments.map((name) => Number.parseInt(name, 10)));
    if (found.includes("manifest")) {
      const [[[text]]] = (await this.read("manifest")).frames;
      this.names = text.split(" ");
    } else {
      // A kill during creation leaves an empty segment.
      for (const name of segments) {
        if ((await stat(this.path(name))).size > 0) throw corrupt("the manifest is missing");
      }
    }
    for (const name of this.names) {
      const { frames, bytes } = await this.read(name, { mayBeTorn: name === this.names.at(-1) });
      for (const frame of frames) this.apply(frame);
      this.fileBytes = bytes;
    }
    for (const name of segments) if (!this.names.includes(name)) await rm(this.path(name));
    if (this.names.length === 0) return this.rotate();
    this.file = await open(this.path(this.names.at(-1)), "a");
    await this.file.truncate(this.fileBytes);
    await this.file.datasync();
  }

  async write(records) {
    if (this.failure) throw this.failure;
    if (this.fileBytes >= SEGMENT_BYTES) await this.rotate();
    const frame = encode(records);
    await this.file.appendFile(frame);
    await this.file.datasync();
    this.fileBytes += frame.length;
    this.apply(records);
    if (this.names.length < MERGED_SEGMENTS + 2) return;
    this.merging ??= this.merge(this.names.slice(1, -1))
      .catch((error) => (this.failure = error))
      .finally(() => (this.merging = undefined));
  }

  async compact() {
    await this.merging;
    await this.rotate();
    await this.merge(this.names.slice(0, -1));
  }

  async close() {
    await this.merging;
    await this.file.close();
  }

  async rotate() {
    const name = `${this.nextNumber++}.seg`;
    const old = this.file;
    this.file = await open(this.path(name), "a");
    this.fileBytes = 0;
    await old?.close();
    await this.syncDirectory();
    await this.list((names) => [...names, name]);
  }

  async merge(inputs) {
    const newest = new Map();
    for (const input of inputs) {
      for (const record of (await this.read(input)).frames.flat()) newest.set(record[0], record);
    }
    // A tombstone is needed while an older segment may have its key.
    const hasOlder = inputs[0] !== this.names[0];
    const kept = [...newest.values()].filter(([, value]) => hasOlder || value !== undefined);
    const output = `${this.nextNumber++}.seg`;
    await writeFile(this.path(output), encode(kept), { flush: true });
    await this.syncDirectory();
    await this.list((names) => names.toSpliced(names.indexOf(inputs[0]), inputs.length, output));
    for (const input of inputs) await rm(this.path(input));
  }

  /** Replaces the manifest; a rotation and a merge take turns. */
  list(change) {
    this.manifestWritten = this.manifestWritten.then(async () => {
      const names = change(this.names);
      const manifest = encode([[names.join(" "), undefined]]);
      await writeFile(this.path("manifest.new"), manifest, { flush: true });
      await rename(this.path("manifest.new"), this.path("manifest"));
      await this.syncDirectory();
      this.names = names;
    });
    return this.manifestWritten;
  }

  async syncDirectory() {
    const handle = await open(this.path(""));
    await handle.sync().finally(() => handle.close());
  }

  apply(records) {
    for (const [key, value] of records) {
      if (value === undefined) this.records.delete(key);
      else this.records.set(key, value);
    }
  }

  async read(name, { mayBeTorn = false } = {}) {
    const file = await readFile(this.path(name)).catch((error) => {
      throw error.code === "ENOENT" ? corrupt(`${name} is missing`) : error;
    });
    const frames = [];
    let bytes = 0;
    while (bytes + HEADER_BYTES <= file.length) {
      const header = file.subarray(bytes, bytes + HEADER_BYTES);
      const payload = file.subarray(bytes + HEADER_BYTES).subarray(0, header.readUInt32BE());
      if (!header.equals(headerOf(payload))) break;
      frames.push(decode(payload));
      bytes += HEADER_BYTES + payload.length;
    }
    if (bytes < file.length && !mayBeTorn) throw corrupt(`${name} is corrupt at byte ${bytes}`);
    return { frames, bytes };
  }
}

function keyOf(bucket, key) {
  return BUCKETS.indexOf(bucket) + key.toString("latin1");
}

function encode(records) {
  const parts = records.flatMap(([key, value]) => {
    const head = Buffer.allocUnsafe(8 + key.length);
    head.writeUInt32BE(key.length);
    head.writeInt32BE(value?.length ?? -1, 4);
    head.write(key, 8, "latin1");
    return value === undefined ? [head] : [head, value];
  });
  const payload = Buffer.concat(parts);
  return Buffer.concat([headerOf(payload), payload]);
}

function decode(payload) {
  const records = [];
  for (let at = 0; at < payload.length;) {
    const valueAt = at + 8 + payload.readUInt32BE(at);
    const length = payload.readInt32BE(at + 4);
    const value = length < 0 ? undefined : payload.subarray(valueAt, valueAt + length);
    records.push([payload.toString("latin1", at + 8, valueAt), value]);
    at = valueAt + Math.max(0, length);
  }
  return records;
}

function headerOf(payload) {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32BE(payload.length);
  createHash("sha1").update(payload).digest().copy(header, 4, 0, 8);
  return header;
}

function corrupt(message) {
  return new BackendError("CORRUPT", message);
}
