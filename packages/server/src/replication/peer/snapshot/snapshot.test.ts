import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server, Socket } from "node:net";
import { MessageType } from "@kvorum/raft";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { peerLimits } from "../limits.ts";
import { messageOf } from "../testing/messages.ts";
import { TestCluster, type TestMember } from "../testing/test-cluster.ts";
import type { SnapshotContent } from "./send-snapshot.ts";
import { readableSize } from "./send-snapshot.ts";

const CHUNK_BYTES = 64 * 1024;
const TOTAL_BYTES = 50 * 1024 * 1024;

const cluster = new TestCluster();
let one: TestMember;
let two: TestMember;
beforeEach(async () => {
  one = await cluster.start({ id: 1n });
  two = await cluster.start({ id: 2n });
  one.transport.addPeer(2n, [two.url]);
});
afterEach(() => cluster.stop());

const confState = { voters: [1n, 2n], learners: [], votersOutgoing: [], learnersNext: [] };
const message = messageOf({
  type: MessageType.Snap,
  to: 2n,
  from: 1n,
  term: 4,
  snapshot: {
    data: Buffer.from('{"Root":{}}'),
    metadata: { index: 99, term: 4, confState: { ...confState, autoLeave: false } },
  },
});

/** A db that counts what was read of it. */
function dbOf(totalBytes: number, failAfterBytes = Number.POSITIVE_INFINITY) {
  const read = { bytes: 0, closed: 0, hash: createHash("sha256") };
  async function* chunks(): AsyncGenerator<Buffer> {
    while (read.bytes < totalBytes) {
      if (read.bytes >= failAfterBytes) throw new Error("db is gone");
      const chunk = Buffer.alloc(Math.min(CHUNK_BYTES, totalBytes - read.bytes), read.bytes % 251);
      read.bytes += chunk.length;
      read.hash.update(chunk);
      yield chunk;
    }
  }
  const db: SnapshotContent = {
    form: "database",
    totalBytes,
    chunks: chunks(),
    close: () => void read.closed++,
  };
  return { db, read };
}

describe("a snapshot", () => {
  it("streams in constant memory, is saved, and is stepped", async () => {
    const { db, read } = dbOf(TOTAL_BYTES);
    const hash = createHash("sha256");
    let arrived = 0;
    let aheadMax = 0;
    two.host.onDb = async (head, chunks) => {
      expect(head).toEqual(message);
      for await (const chunk of chunks) {
        hash.update(chunk);
        arrived += chunk.length;
        aheadMax = Math.max(aheadMax, read.bytes - arrived);
      }
    };
    one.transport.sendSnapshot(message, db);
    expect(one.transport.stat().snapshotsSending).toBe(1);
    await expect.poll(() => one.host.snapshots).toHaveLength(1);
    expect(one.host.snapshots).toEqual([{ id: 2n, arrived: true }]);
    expect(arrived).toBe(TOTAL_BYTES);
    expect(hash.digest("hex")).toBe(read.hash.digest("hex"));
    expect(two.host.stepped).toEqual([message]);
    expect(read.closed).toBe(1);
    expect(one.transport.stat().snapshotsSending).toBe(0);
    // What lies between reader and writer are the buffers of two sockets and the kernel's.
    expect(aheadMax).toBeLessThan(TOTAL_BYTES / 3);
  });

  it("is read no further while the receiver is busy", async () => {
    const { db, read } = dbOf(TOTAL_BYTES);
    let goOn = () => {};
    const gate = new Promise<void>((resolve) => {
      goOn = resolve;
    });
    two.host.onDb = async (_, chunks) => {
      await gate;
      for await (const chunk of chunks) two.host.dbBytes += chunk.length;
    };
    one.transport.sendSnapshot(message, db);
    let before = -1;
    await expect
      .poll(
        () => {
          const isStill = read.bytes > 0 && read.bytes === before;
          before = read.bytes;
          return isStill;
        },
        { interval: 300 },
      )
      .toBe(true);
    expect(read.bytes).toBeLessThan(TOTAL_BYTES / 2);
    goOn();
    await expect.poll(() => two.host.dbBytes).toBe(TOTAL_BYTES);
  });

  it("lets the system look for a receiver's machine that has gone silent", async () => {
    const setKeepAlive = vi.spyOn(Socket.prototype, "setKeepAlive");
    onTestFinished(() => setKeepAlive.mockRestore());
    one.transport.sendSnapshot(message, dbOf(CHUNK_BYTES).db);
    await expect.poll(() => one.host.snapshots).toHaveLength(1);
    expect(setKeepAlive).toHaveBeenCalledWith(true, peerLimits.tcpKeepAliveMs);
  });

  it("goes over a connection on which the receiver has responded", async () => {
    const paths = new Map<Socket, string[]>();
    const server = createHttpServer((request, response) => {
      paths.set(request.socket, [...(paths.get(request.socket) ?? []), request.url!]);
      request.resume().once("end", () => response.writeHead(204).end());
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    one.transport.addPeer(3n, [`http://127.0.0.1:${(server.address() as AddressInfo).port}`]);
    one.transport.sendSnapshot({ ...message, to: 3n }, dbOf(CHUNK_BYTES).db);
    await expect.poll(() => one.host.snapshots).toEqual([{ id: 3n, arrived: true }]);
    expect([...paths.values()]).toContainEqual(["/raft/probing", "/raft/snapshot"]);
  });

  it("that can't be saved is reported, and read no further than needed", async () => {
    const { db, read } = dbOf(TOTAL_BYTES);
    two.host.onDb = () => Promise.reject(new Error("disk full"));
    one.transport.sendSnapshot(message, db);
    await expect.poll(() => one.host.snapshots).toEqual([{ id: 2n, arrived: false }]);
    expect(one.host.unreachable).toContain(2n);
    expect(read.closed).toBe(1);
    expect(two.host.stepped).toEqual([]);
  });

  it("that can't be saved has the receiver's reason in the sender's log", async () => {
    two.host.onDb = () => Promise.reject(new Error("disk full"));
    one.transport.sendSnapshot(message, dbOf(0).db);
    await expect.poll(() => one.host.snapshots).toHaveLength(1);
    const line = one.log.find(({ message }) => message === "failed to send database snapshot");
    expect(String(line?.fields?.error)).toMatch(/status 500 .*: failed to save .*\(disk full\)$/);
  });

  it("that fails leaves a peer active whose streams stand", async () => {
    two.transport.addPeer(1n, [one.url]);
    const streams = () => one.log.filter(({ message }) => message.startsWith("established TCP"));
    await expect.poll(streams).toHaveLength(4);
    two.host.onDb = () => Promise.reject(new Error("disk full"));
    one.transport.sendSnapshot(message, dbOf(0).db);
    await expect.poll(() => one.host.snapshots).toEqual([{ id: 2n, arrived: false }]);
    expect(one.transport.connectedSinceMs(2n)).toBeDefined();
  });

  it("whose db can't be read to its end is not taken", async () => {
    const { db, read } = dbOf(TOTAL_BYTES, 10 * CHUNK_BYTES);
    const failures: unknown[] = [];
    two.host.onDb = async (_, chunks) => {
      try {
        for await (const chunk of chunks) two.host.dbBytes += chunk.length;
      } catch (error) {
        failures.push(error);
        throw error;
      }
    };
    one.transport.sendSnapshot(message, db);
    await expect.poll(() => one.host.snapshots).toEqual([{ id: 2n, arrived: false }]);
    await expect.poll(() => failures).toHaveLength(1);
    expect(read.closed).toBe(1);
    expect(two.host.stepped).toEqual([]);
  });

  it("to nobody, or of too many, is closed and reported", async () => {
    const none = dbOf(1);
    one.transport.sendSnapshot({ ...message, to: 9n }, none.db);
    expect(none.read.closed).toBe(1);
    expect(one.host.snapshots).toEqual([{ id: 9n, arrived: false }]);
    let server: Server | undefined;
    const port = await new Promise<number>((resolve) => {
      server = createServer((socket) => socket.on("error", () => {}));
      server.listen(0, "127.0.0.1", () => {
        const bound = server?.address();
        resolve(typeof bound === "object" && bound !== null ? bound.port : 0);
      });
    });
    one.transport.addPeer(3n, [`http://127.0.0.1:${port}`]);
    const many = Array.from({ length: peerLimits.snapshotsInFlightMax + 1 }, () => dbOf(1));
    for (const { db } of many) one.transport.sendSnapshot({ ...message, to: 3n }, db);
    expect(many.map(({ read }) => read.closed)).toEqual([...Array(16).fill(0), 1]);
    expect(one.host.snapshots.at(-1)).toEqual({ id: 3n, arrived: false });
    await one.transport.stop();
    expect(many.every(({ read }) => read.closed === 1)).toBe(true);
    server?.close();
  });
});

describe("a snapshot as records", () => {
  it("is for members whose requests say that they take it, as long as they say so", async () => {
    const three = await cluster.start({ id: 3n, takesRecords: true });
    cluster.introduce([one, two, three]);
    await expect.poll(() => one.transport.snapshotForm(3n)).toBe("records");
    await expect.poll(() => one.transport.stat().peers[0]?.hasAllStreams).toBe(true);
    expect(one.transport.snapshotForm(2n)).toBe("database");
    expect(three.transport.snapshotForm(1n)).toBe("database");
    expect(one.transport.snapshotCoding(3n)).toBe("zstd");
    // Another release takes its place.
    await three.transport.stop();
    const older = await cluster.start({ id: 3n });
    one.transport.updatePeer(3n, [older.url]);
    older.transport.addPeer(1n, [one.url]);
    await expect.poll(() => one.transport.snapshotForm(3n)).toBe("database");
  });

  it("may have compressed values for a member that asks for them", async () => {
    const three = await cluster.start({ id: 3n, takesRecords: true, takesCompressed: true });
    cluster.introduce([one, two, three]);
    await expect.poll(() => one.transport.snapshotCoding(3n)).toBe("zstd+sealed");
  });

  it("is dropped when its sender was removed while it arrived", async () => {
    two.host.onStore = async (_, { source: records }) => {
      await records.read(CHUNK_BYTES);
      await records.end();
      two.host.removed.add(1n);
    };
    one.transport.sendSnapshot(message, { ...dbOf(CHUNK_BYTES).db, form: "records" });
    await expect.poll(() => one.host.snapshots).toEqual([{ id: 2n, arrived: false }]);
    expect(two.host.stepped).toEqual([]);
    expect(two.host.dropped).toEqual([message]);
  });

  it("is read to the end that its maker gives it", async () => {
    const ends: unknown[] = [];
    two.host.onStore = async (_, { source: records }) => {
      expect(await records.read(CHUNK_BYTES)).toHaveLength(CHUNK_BYTES);
      await records.end().catch((error: unknown) => {
        ends.push(error);
        throw error;
      });
      ends.push("in order");
    };
    const failing = dbOf(2 * CHUNK_BYTES, CHUNK_BYTES);
    one.transport.sendSnapshot(message, { ...failing.db, form: "records" });
    await expect.poll(() => one.host.snapshots).toEqual([{ id: 2n, arrived: false }]);
    await expect.poll(() => ends).toEqual([expect.any(Error)]);
    const whole = dbOf(CHUNK_BYTES);
    one.transport.sendSnapshot(message, { ...whole.db, form: "records" });
    await expect.poll(() => one.host.snapshots.at(-1)).toEqual({ id: 2n, arrived: true });
    expect(ends.at(-1)).toBe("in order");
    expect(two.host.stepped).toEqual([message]);
  });
});

it("a snapshot is sent as files only to members with the same file format", async () => {
  const forms = ["leveldb-1", "leveldb-1", "leveldb-2"];
  const [leader, same, other] = await Promise.all(
    forms.map((fileForm, i) => cluster.start({ id: BigInt(3 + i), takesRecords: true, fileForm })),
  );
  cluster.introduce([leader!, same!, other!]);
  const taken = () => [4n, 5n].map((id) => leader!.transport.snapshotForm(id));
  await expect.poll(taken).toEqual(["files", "records"]);
  same!.host.onStore = async (_, { form, source }) => {
    expect(form).toBe("files");
    await source.read(CHUNK_BYTES);
  };
  const content = { ...dbOf(CHUNK_BYTES).db, form: "files" } as const;
  leader!.transport.sendSnapshot({ ...message, from: 3n, to: 4n }, content);
  await expect.poll(() => leader!.host.snapshots).toEqual([{ id: 4n, arrived: true }]);
});

it("sizes read like etcd's", () => {
  const sizes = [0, 9, 10, 999, 1000, 16_801_792, 1_234_567_890];
  expect(sizes.map(readableSize)).toEqual([
    "0 B",
    "9 B",
    "10 B",
    "999 B",
    "1.0 kB",
    "17 MB",
    "1.2 GB",
  ]);
});
