import { varintSize, varintSize64, writeVarint, writeVarint64 } from "@kvorum/base";
import { BenchError } from "../bench-error.ts";
import { headerRevision, ProtoScan } from "../load/proto-scan.ts";
import { txnFault } from "../load/txn-response.ts";
import { fieldBytes, putFieldHead } from "../load/wire-write.ts";
import { type Call, GrpcStatus } from "../wire/call.ts";
import type { ClientConnection } from "../wire/connection.ts";
import type { Write } from "./expected-store.ts";

/**
 * Makes the writes, guarded by the first key's mod revision. The request is written straight into
 * the connection's output, and the response is checked where it lies.
 * @returns their revision
 * @throws BenchError "CHECK"
 */
export function transact(
  connection: Pick<ClientConnection, "start" | "flushSoon">,
  writes: readonly Write[],
): Promise<number> {
  return new Promise((resolve, reject) => {
    connection.start(new Transaction(writes, { resolve, reject }));
    connection.flushSoon();
  });
}

type Settlers = Pick<PromiseWithResolvers<number>, "resolve" | "reject">;

/** The tags of varint fields, and the value of `Compare.CompareTarget.MOD`. */
const [TAG_TARGET, TAG_MOD_REVISION, TAG_LEASE, TARGET_MOD] = [0x10, 0x30, 0x18, 2];
/** The fields of a put and of a delete, both in a RequestOp and in a ResponseOp. */
const [PUT, DELETE] = [2, 3];

/**
 *     compare = 1 { target = 2, key = 3, mod_revision = 6 }
 *     success = 2 { request_put = 2 { key = 1, value = 2, lease = 3 } }
 *     success = 2 { request_delete_range = 3 { key = 1 } }
 *
 * Fields with their default value are left out, as a client of etcd leaves them out.
 */
class Transaction implements Call {
  readonly path = "/etcdserverpb.KV/Txn";
  readonly keepsOpen = false;
  readonly requestBytesMax: number;
  streamId = 0;
  readonly #writes: readonly Write[];
  readonly #settlers: Settlers;
  readonly #guardRevision: number;
  readonly #compareBytes: number;
  #revision = 0;
  #fault: string | undefined = "a transaction got no response";

  constructor(writes: readonly Write[], settlers: Settlers) {
    const { key, before } = writes[0]!;
    this.#writes = writes;
    this.#settlers = settlers;
    this.#guardRevision = before.value ? before.revision : 0;
    this.#compareBytes = 2 + fieldBytes(key.bytes.length) + 1 + varintSize(this.#guardRevision);
    let bytes = fieldBytes(this.#compareBytes);
    for (const write of writes) bytes += fieldBytes(fieldBytes(requestBytes(write)));
    this.requestBytesMax = bytes;
  }

  write(into: Buffer, from: number): number {
    let at = putFieldHead(into, from, 1, this.#compareBytes);
    into[at++] = TAG_TARGET;
    into[at++] = TARGET_MOD;
    at = putField(into, at, 3, this.#writes[0]!.key.bytes);
    into[at++] = TAG_MOD_REVISION;
    at = writeVarint(into, at, this.#guardRevision);
    for (const write of this.#writes) {
      const { value, lease } = write.after;
      const length = requestBytes(write);
      at = putFieldHead(into, at, 2, fieldBytes(length));
      at = putFieldHead(into, at, value ? PUT : DELETE, length);
      at = putField(into, at, 1, write.key.bytes);
      if (value === undefined) continue;
      if (value.length > 0) at = putField(into, at, 2, value);
      if (lease === 0n) continue;
      into[at++] = TAG_LEASE;
      at = writeVarint64(into, at, lease);
    }
    return at;
  }

  onMessage(bytes: Buffer, start: number, end: number): void {
    this.#revision = headerRevision(bytes, start, end);
    this.#fault = txnFault({ bytes, start, end }, this.#writes.length);
    if (this.#fault !== undefined) return;
    response.reset(bytes, start, end);
    for (const { before, after } of this.#writes) {
      while (response.next() && response.field !== 3) {
        // Skips the header and `succeeded`.
      }
      after.revision ||= this.#revision;
      const isInOrder = after.revision === this.#revision && this.#revision > before.revision;
      if (!isInOrder || !isDone(bytes, after.value ? PUT : DELETE)) {
        this.#fault = "a transaction's response differs from its request";
      }
    }
  }

  onEnd(status: number, message: string): void {
    const isOk = status === GrpcStatus.OK;
    const fault = isOk ? this.#fault : `${this.path} ended with status ${status}: ${message}`;
    if (fault === undefined) this.#settlers.resolve(this.#revision);
    else this.#settlers.reject(new BenchError("CHECK", fault));
  }
}

const response = new ProtoScan();
const operation = new ProtoScan();

/** Whether the current ResponseOp of `response` is of this kind. A delete must have found its key. */
function isDone(bytes: Buffer, kind: number): boolean {
  operation.reset(bytes, response.start, response.end);
  if (!operation.next() || operation.field !== kind) return false;
  if (kind === PUT) return true;
  operation.reset(bytes, operation.start, operation.end);
  while (operation.next()) if (operation.field === 2) return operation.varint === 1;
  return false;
}

/** The size of a write's PutRequest or DeleteRangeRequest. */
function requestBytes({ key, after: { value, lease } }: Write): number {
  const keyBytes = fieldBytes(key.bytes.length);
  if (value === undefined) return keyBytes;
  const valueBytes = value.length === 0 ? 0 : fieldBytes(value.length);
  return keyBytes + valueBytes + (lease === 0n ? 0 : 1 + varintSize64(lease));
}

function putField(into: Buffer, from: number, field: number, bytes: Buffer): number {
  const at = putFieldHead(into, from, field, bytes.length);
  into.set(bytes, at);
  return at + bytes.length;
}
