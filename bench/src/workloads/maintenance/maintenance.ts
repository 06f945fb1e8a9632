import { createHash, type Hash } from "node:crypto";
import { closeSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import { type LoadResult, timedResult } from "../../load/load-result.ts";
import { ProtoScan } from "../../load/proto-scan.ts";
import { runCount } from "../../load/session.ts";
import { type Call, GrpcStatus } from "../../wire/call.ts";
import type { ClientConnection } from "../../wire/connection.ts";
import { datasetOf } from "../kv/dataset.ts";
import { withClient } from "../rpc-client.ts";
import { ownServer, type StartCost, type Workload, type WorkloadContext } from "../workload.ts";

/** Stops and starts the server, and counts its keys; the rate is keys a second until it serves. */
export const RESTART: Workload = {
  name: "restart",
  title: "restart with all keys, to the first linearizable answer",
  takesData: true,
  needsFill: true,
  needsControl: true,
  hasFixedConnections: true,
  async run(context) {
    const { readyMs } = await ownServer(context).restart();
    const [count, errors] = [context.load.keyCount, await countKeys(context)];
    return timedResult([readyMs], { unit: "keys", count, errors, figures: { readyMs } });
  },
};

const STARTS = 5;

/** Starts a server on an empty directory, again and again; the rate is starts a second. */
export const START: Workload = {
  name: "start",
  title: "start on an empty directory, to the first linearizable answer",
  needsControl: true,
  hasFixedConnections: true,
  async run(context) {
    const starts: StartCost[] = [];
    while (starts.length < STARTS) starts.push(await ownServer(context).startEmpty());
    const sum = (name: keyof StartCost) => starts.reduce((total, start) => total + start[name], 0);
    const figures = { readyMs: sum("readyMs") / STARTS, startCpuMs: sum("cpuMs") / STARTS };
    const times = starts.map(({ readyMs }) => readyMs);
    const result = timedResult(times, { unit: "starts", figures });
    return { ...result, startedCpuSeconds: sum("cpuMs") / 1000 };
  },
};

/** Streams a snapshot and checks its checksum; the rate is bytes a second. */
export const SNAPSHOT_SAVE: Workload = {
  name: "snapshot-save",
  title: "snapshot save: the whole store as etcd's file",
  takesData: true,
  needsFill: true,
  hasFixedConnections: true,
  run: ({ load, onConnected }) =>
    withClient(load, async ({ connection }) => {
      onConnected?.();
      const startMs = nodeClock.nowMs();
      const count = await receiveSnapshot(connection);
      const tookMs = nodeClock.nowMs() - startMs;
      return timedResult([tookMs], {
        unit: "bytes",
        count,
        figures: { snapshotBytes: count, tookMs },
      });
    }),
};

/** Restores a snapshot, starts a server on it and counts its keys; the rate is bytes a second. */
export const SNAPSHOT_RESTORE: Workload = {
  name: "snapshot-restore",
  title: "snapshot restore: etcd's file into a data directory",
  takesData: true,
  needsFill: true,
  needsControl: true,
  hasFixedConnections: true,
  run: runRestore,
};

async function runRestore(context: WorkloadContext): Promise<LoadResult> {
  const [{ load }, server] = [context, ownServer(context)];
  const directory = mkdtempSync(`${server.dataDir}-snapshot-`);
  try {
    const path = join(directory, "snapshot.db");
    const file = openSync(path, "w");
    const count = await withClient(load, ({ connection }) =>
      receiveSnapshot(connection, (part) => writeSync(file, part)),
    ).finally(() => closeSync(file));
    const { endpoint, restoreMs, stop } = await server.restore(path);
    const errors = await countKeys({ ...context, load: { ...load, endpoints: [endpoint] } });
    await stop();
    return timedResult([restoreMs], { unit: "bytes", count, errors, figures: { restoreMs } });
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Every key must be there; resolves to the errors. */
async function countKeys(context: WorkloadContext): Promise<LoadResult["errors"]> {
  return (await runCount({ ...context.load, connections: 1 }, datasetOf(context).count, 1)).errors;
}

const CHECKSUM_BYTES = 32;

/**
 * Resolves to the length of the file. Its last 32 bytes are the SHA-256 of what precedes them, so
 * the hash runs behind by as many. `SnapshotResponse { remaining_bytes = 2, blob = 3 }`
 */
function receiveSnapshot(
  connection: ClientConnection,
  onBytes: (bytes: Buffer) => void = () => undefined,
): Promise<number> {
  const hash = createHash("sha256");
  const scan = new ProtoScan();
  let held: Buffer = Buffer.alloc(0);
  let total = 0;
  return new Promise((resolve, reject) => {
    const call: Call = {
      path: "/etcdserverpb.Maintenance/Snapshot",
      keepsOpen: false,
      streamId: 0,
      requestBytesMax: 0,
      write: (_into, at) => at,
      onMessage(bytes, start, end) {
        scan.reset(bytes, start, end);
        while (scan.next()) {
          if (scan.field !== 3) continue;
          const blob = bytes.subarray(scan.start, scan.end);
          onBytes(blob);
          held = hashAllButEnd(hash, [held, blob]);
          total += blob.length;
        }
      },
      onEnd(status, message) {
        if (status !== GrpcStatus.OK) {
          reject(new BenchError("CHECK", `a snapshot ended with status ${status}: ${message}`));
        } else if (!hash.digest().equals(held)) {
          reject(new BenchError("CHECK", "a snapshot's checksum is wrong"));
        } else resolve(total);
      },
    };
    connection.start(call);
    connection.flush();
  });
}

/** Returns a copy of the last bytes, which may be the checksum itself. Nothing else is copied. */
function hashAllButEnd(hash: Hash, parts: readonly Buffer[]): Buffer {
  let left = parts.reduce((sum, part) => sum + part.length, -CHECKSUM_BYTES);
  const ends = parts.map((part) => {
    const split = Math.max(0, Math.min(left, part.length));
    hash.update(part.subarray(0, split));
    left -= split;
    return part.subarray(split);
  });
  return Buffer.concat(ends);
}
