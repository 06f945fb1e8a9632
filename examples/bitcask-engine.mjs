// A storage engine after Bitcask, without dependencies: an append-only log holds the records, and
// an index in memory (Bitcask's "keydir") says where each value lies. A commit is one frame:
//
//   frame    offset in the log (6) | payload length (6) | payload hash (8) | header hash (8) | payload
//   record   bucket (1) | key length (2) | value length, or -1 for a tombstone (4) | key | value
//
// It is kept small, so it has one log and no hint files: a start reads the whole log, all keys stay
// in memory, and only `kvorumctl defrag` reclaims space.
import { createHash } from "node:crypto";
import { readSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { BackendError, BUCKETS, defineEngine } from "kvorum/engine";

const FRAME_HEADER_BYTES = 28;
const RECORD_HEADER_BYTES = 7;
const TOMBSTONE = -1;
/** A merge writes frames of about this size, and serves reads in between. */
const MERGE_FRAME_BYTES = 1 << 20;

export const engine = defineEngine({
  name: "bitcask",
  // There is no `module` here: a second thread would open the log again, with an index of its own.

  async open({ directory }) {
    // Nothing on disk names this path, since Kvorum may rename the directory of a closed store.
    const path = join(directory, "data.log");
    const mergePath = join(directory, "merge.log");
    await rm(mergePath, { force: true });
    let log = await Log.open(path);

    return {
      get: (bucket, key) => log.get(bucket, key.toString("latin1")),
      scan: (bucket, range) => log.scan(bucket, range),
      write: (ops) => log.commit(ops),
      stat: () => ({ sizeBytes: log.sizeBytes, sizeInUseBytes: log.liveBytes }),

      // Bitcask's merge. The old log stays whole until the new one is durable and replaces it.
      async compact() {
        const merged = await Log.open(mergePath);
        try {
          await log.copyTo(merged);
          await rename(mergePath, path);
          await syncDirectory(directory);
        } catch (error) {
          await merged.close();
          throw error;
        }
        const old = log;
        log = merged;
        await old.close();
      },

      close: () => log.close(),
    };
  },
});

/** One log file and its index. */
class Log {
  sizeBytes = 0;
  liveBytes = 0;
  #file;
  #keydirs = new Map(BUCKETS.map((bucket) => [bucket, new Keydir()]));

  static async open(path) {
    const log = new Log();
    log.#file = await open(path, "a+", 0o600);
    try {
      await log.#recover(path);
    } catch (error) {
      await log.close();
      throw error;
    }
    return log;
  }

  get(bucket, key) {
    const location = this.#keydirs.get(bucket).get(key);
    return location && this.#read(location.offset, location.length);
  }

  *scan(bucket, { start, end }) {
    const last = end.toString("latin1");
    for (const key of this.#keydirs.get(bucket).keysFrom(start.toString("latin1"))) {
      if (key >= last) return;
      yield [Buffer.from(key, "latin1"), this.get(bucket, key)];
    }
  }

  /** One frame makes the commit atomic, and the sync makes it durable. Only then may reads see it. */
  async commit(ops) {
    const frame = encodeFrame(ops, this.sizeBytes);
    try {
      await this.#file.appendFile(frame);
      await this.#file.datasync();
    } catch (error) {
      await this.#file.truncate(this.sizeBytes);
      throw error;
    }
    this.#index(frame.subarray(FRAME_HEADER_BYTES));
  }

  /** Commits the live records to another log. */
  async copyTo(other) {
    let ops = [];
    let bytes = 0;
    for (const [bucket, keydir] of this.#keydirs) {
      for (const key of keydir.keysFrom("")) {
        const value = this.get(bucket, key);
        ops.push({ bucket, key: Buffer.from(key, "latin1"), value });
        bytes += key.length + value.length;
        if (bytes < MERGE_FRAME_BYTES) continue;
        await other.commit(ops);
        ops = [];
        bytes = 0;
      }
    }
    await other.commit(ops);
    // Corruption in a log's last frame looks like a torn write, so let that frame be an empty one.
    await other.commit([]);
  }

  close() {
    return this.#file.close();
  }

  /** Rebuilds the index, and drops a last frame that a crash left incomplete. */
  async #recover(path) {
    const { size } = await this.#file.stat();
    while (this.sizeBytes < size) {
      const header = this.#read(this.sizeBytes, FRAME_HEADER_BYTES);
      if (!isHeader(header, this.sizeBytes)) break;
      const payload = this.#read(this.sizeBytes + FRAME_HEADER_BYTES, header.readUIntBE(6, 6));
      if (!hash(payload).equals(header.subarray(12, 20))) break;
      this.#index(payload);
    }
    // A frame is synced before the next one begins, so a crash can tear only the last.
    if (this.#hasFrameAfter(this.sizeBytes, size)) {
      throw new BackendError("CORRUPT", `${path}: the frame at byte ${this.sizeBytes} is corrupt`);
    }
    await this.#file.truncate(this.sizeBytes);
    // After a kill the last frame may be whole, but only in the page cache.
    await this.#file.datasync();
  }

  #hasFrameAfter(offset, size) {
    for (let from = offset + 1; from < size; from += MERGE_FRAME_BYTES) {
      const bytes = this.#read(from, MERGE_FRAME_BYTES + FRAME_HEADER_BYTES);
      for (let at = 0; at + FRAME_HEADER_BYTES <= bytes.length; at++) {
        if (bytes.readUIntBE(at, 6) !== from + at) continue;
        if (isHeader(bytes.subarray(at, at + FRAME_HEADER_BYTES), from + at)) return true;
      }
    }
    return false;
  }

  /** Adds the records of the frame that begins at `sizeBytes` to the index. */
  #index(payload) {
    const payloadOffset = this.sizeBytes + FRAME_HEADER_BYTES;
    for (let at = 0; at < payload.length;) {
      const keydir = this.#keydirs.get(BUCKETS[payload[at]]);
      const keyAt = at + RECORD_HEADER_BYTES;
      const valueAt = keyAt + payload.readUInt16BE(at + 1);
      const length = payload.readInt32BE(at + 3);
      const key = payload.toString("latin1", keyAt, valueAt);
      const old = keydir.get(key);
      if (old !== undefined) this.liveBytes -= key.length + old.length;
      if (length === TOMBSTONE) {
        keydir.set(key, undefined);
        at = valueAt;
      } else {
        keydir.set(key, { offset: payloadOffset + valueAt, length });
        this.liveBytes += key.length + length;
        at = valueAt + length;
      }
    }
    this.sizeBytes = payloadOffset + payload.length;
  }

  /** Returns a new buffer each time, because Kvorum keeps it. It is shorter at the log's end. */
  #read(offset, length) {
    const bytes = Buffer.allocUnsafe(length);
    return bytes.subarray(0, readSync(this.#file.fd, bytes, 0, length, offset));
  }
}

/** The index of one bucket. Keys are Latin-1 strings, which compare as their bytes do. */
class Keydir {
  /** A deleted key stays here without a location until the next merge. */
  #locations = new Map();
  #keys = [];
  #isSorted = true;

  get(key) {
    return this.#locations.get(key);
  }

  set(key, location) {
    if (!this.#locations.has(key)) {
      // Most keys are revisions, which arrive in order, so scans seldom have to sort.
      if (key < this.#keys.at(-1)) this.#isSorted = false;
      this.#keys.push(key);
    }
    this.#locations.set(key, location);
  }

  *keysFrom(start) {
    if (!this.#isSorted) this.#keys.sort();
    this.#isSorted = true;
    let low = 0;
    for (let high = this.#keys.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#keys[middle] < start) low = middle + 1;
      else high = middle;
    }
    for (let at = low; at < this.#keys.length; at++) {
      if (this.get(this.#keys[at]) !== undefined) yield this.#keys[at];
    }
  }
}

function encodeFrame(ops, offset) {
  const sizeOf = ({ key, value }) => RECORD_HEADER_BYTES + key.length + (value?.length ?? 0);
  const payloadBytes = ops.reduce((sum, op) => sum + sizeOf(op), 0);
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payloadBytes);
  let at = FRAME_HEADER_BYTES;
  for (const op of ops) {
    const { bucket, key, value } = op;
    frame[at] = BUCKETS.indexOf(bucket);
    frame.writeUInt16BE(key.length, at + 1);
    frame.writeInt32BE(value === undefined ? TOMBSTONE : value.length, at + 3);
    frame.set(key, at + RECORD_HEADER_BYTES);
    if (value !== undefined) frame.set(value, at + RECORD_HEADER_BYTES + key.length);
    at += sizeOf(op);
  }
  frame.writeUIntBE(offset, 0, 6);
  frame.writeUIntBE(payloadBytes, 6, 6);
  frame.set(hash(frame.subarray(FRAME_HEADER_BYTES)), 12);
  frame.set(hash(frame.subarray(0, 20)), 20);
  return frame;
}

function isHeader(header, offset) {
  if (!hash(header.subarray(0, 20)).equals(header.subarray(20))) return false;
  return header.readUIntBE(0, 6) === offset;
}

/** The checksum of a frame: the first eight bytes of its SHA-1. */
function hash(bytes) {
  return createHash("sha1").update(bytes).digest().subarray(0, 8);
}

/** A rename is durable only once its directory is synced. Windows can't open a directory. */
async function syncDirectory(directory) {
  if (process.platform === "win32") return;
  const handle = await open(directory);
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
