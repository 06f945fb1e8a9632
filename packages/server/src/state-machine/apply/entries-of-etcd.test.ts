import { decodeProposal, decodePutWrite, decodeTxnWrite, raftinternalpb } from "@kvorum/api";
import { nodeClock } from "@kvorum/base/node";
import { expect, test } from "vitest";
import { Cluster } from "../../shared/cluster/cluster.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { openContent } from "../../testing/open-content.ts";
import { Quota } from "../quota.ts";
import { Applier } from "./applier.ts";

/** What a member of etcd takes from its clients must be applied, though Kvorum's clients are refused it. */

function field(tag: number, content: Buffer): Buffer {
  const { length } = content;
  const size = length < 128 ? [length] : [(length & 127) | 128, length >> 7];
  return Buffer.concat([Buffer.of(tag, ...size), content]);
}

async function openApplier() {
  const opened = await openContent(nodeClock);
  const applier = new Applier({
    opened,
    cluster: new Cluster({ id: 1n, store: opened.buffered }),
    logger: recordingLogger(),
    quota: new Quota(0, () => 0),
    onQuotaExceeded: () => {},
    onClusterVersion: () => {},
  });
  return { opened, applier };
}

const PUT = Buffer.from("0a016b120176", "hex");
const PUT_WITH_GROUPS = Buffer.concat([Buffer.from("7b08017b0a01787c7c", "hex"), PUT]);

function nested(depth: number): Buffer {
  let txn = field(0x12, field(0x12, PUT));
  for (let i = 0; i < depth; i++) txn = field(0x12, field(0x22, txn));
  return txn;
}

test.each([
  ["a put with unknown groups", 0x22, PUT_WITH_GROUPS, decodePutWrite],
  ["a transaction 101 deep", 0x32, nested(101), decodeTxnWrite],
  ["a transaction 1,000 deep", 0x32, nested(1_000), decodeTxnWrite],
])("%s is applied", async (_, tag, request, decodeOfClient) => {
  expect(() => decodeOfClient(request)).toThrow(/is a group|nested deeper than 100$/);
  const { opened, applier } = await openApplier();
  applier.apply(decodeProposal(field(tag, request)), 1, false);
  expect(opened.store.currentRevision).toBe(2);
});

test.each([
  ["groups 5,000 deep", "7b".repeat(5_000) + "7c".repeat(5_000)],
  ["a padded tag in a group", "7b88808080808080808000017c"],
  ["a group's padded end", "7bfc808080808000"],
  ["field 2^30 in a group", "7b8080808020017c"],
])("a put and a grant are read with %s", (_, hex) => {
  const groups = Buffer.from(hex, "hex");
  expect(String(decodeProposal(field(0x22, Buffer.concat([groups, PUT]))).put?.key)).toBe("k");
  const entry = field(0x42, Buffer.concat([groups, Buffer.of(0x08, 60)]));
  expect(decodeProposal(entry).other?.leaseGrant?.TTL).toBe(60);
  expect(() => decodeProposal(field(0x42, groups.subarray(0, -1)))).toThrow();
});

test.each(["7b0801", "7b7b7c"])("a group without its end, %s, is no entry", (hex) => {
  expect(() => decodeProposal(field(0x22, Buffer.from(hex, "hex")))).toThrow(/group|wire type/);
});

test.each(["authRoleAdd", "authUserAdd"])(
  "%s of a name that outgrows a key is refused",
  async (kind) => {
    const { InternalRaftRequest } = raftinternalpb;
    // As 11,000 bytes that are no UTF-8 are read.
    const added = { name: "\ufffd".repeat(11_000), options: { noPassword: true } };
    const entry = InternalRaftRequest.encode(InternalRaftRequest.fromPartial({ [kind]: added }));
    const { applier } = await openApplier();
    expect(() => applier.apply(decodeProposal(entry.finish()), 1, {})).toThrow("too large");
  },
);
