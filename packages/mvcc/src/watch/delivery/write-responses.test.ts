import { expect, it } from "vitest";
import { Batch } from "./batch.ts";
import type { Delivery } from "./recipients.ts";
import { encodeHead, encodeIdField } from "./wire.ts";
import { writeResponses } from "./write-responses.ts";

const PREFIX_BYTES = 5;

/** The id fields of one length of a stream. */
interface Roster {
  readonly fields: readonly Uint8Array[];
  readonly ids: Uint8Array;
}

function roster(first: number, count: number): Roster {
  const fields = Array.from({ length: count }, (_, i) => encodeIdField(BigInt(first + i)));
  return { fields, ids: Buffer.concat(fields) };
}

function batchOf(revision: number, bodyLength: number): Batch {
  const head = encodeHead(Uint8Array.of(0x18, revision & 0x7f));
  const encoded = {
    events: [Buffer.alloc(bodyLength, revision)],
    bytes: bodyLength,
    unread: undefined,
  };
  return new Batch({ from: revision, next: revision + 1, head, encoded });
}

function deliveryOf(batch: Batch, { fields, ids }: Roster, sent = 0): Delivery {
  const recipients = {
    watchers: [],
    isOwn: false,
    count: fields.length,
    idLength: fields[0]!.length,
    ids: Uint8Array.from(ids),
    fragment: false,
    progressNotify: false,
  };
  return { recipients, batch, sent };
}

function sizeOf({ batch, recipients }: Delivery): number {
  return batch.head.length + recipients.idLength + batch.bodyLength;
}

/** The plain way to write what `writeResponses` does. */
function expected(delivery: Delivery, { fields }: Roster, count: number): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(sizeOf(delivery), 1);
  const { head, body } = delivery.batch;
  const asked = fields.slice(delivery.sent, delivery.sent + count);
  return Buffer.concat(asked.flatMap((field) => [prefix, head, field, body]));
}

it.each([
  ["watcher 0, which has no id field", roster(0, 1)],
  ["ids of one byte", roster(1, 9)],
  ["ids of two bytes", roster(128, 5)],
])("writes any run of the responses for %s, and no other byte", (_, of) => {
  const { length } = of.fields;
  for (let sent = 0; sent < length; sent++) {
    for (let count = 1; sent + count <= length; count++) {
      const delivery = deliveryOf(batchOf(7, 300), of, sent);
      const margin = Buffer.alloc(3, 0xee);
      const wanted = Buffer.concat([margin, expected(delivery, of, count), margin]);
      const target = Buffer.alloc(wanted.length, 0xee);
      const end = writeResponses(target, margin.length, delivery, count);
      expect(end).toBe(wanted.length - margin.length);
      expect(target.toString("hex")).toBe(wanted.toString("hex"));
    }
  }
});
