import { expect, test } from "vitest";
import { noConfState } from "../confchange/conf-state.ts";
import { type Entry, EntryType } from "../types.ts";
import { Delivery } from "./delivery.ts";
import { RaftLog } from "./raft-log.ts";

const normal = (index: number): Entry => {
  return { type: EntryType.Normal, term: 1, index, data: new Uint8Array(100).fill(index) };
};
const onDisk = Array.from({ length: 50 }, (_, i) => normal(i + 1));

/** 50 entries of 100 bytes, of which 48 are committed. */
function open(entries = onDisk, entryOverheadBytes = 0) {
  const log = new RaftLog({ compacted: { index: 0, term: 0 }, entries, commit: 48, applied: 0 });
  const reads: number[] = [];
  const read = (low: number) => {
    reads.push(low);
    return onDisk.slice(low - 1, Math.min(low + 1, log.unloaded!.last));
  };
  const backlog = { applyingBytesMax: 250, read };
  const delivery = new Delivery(log, { committedBytesMax: 1, backlog, entryOverheadBytes });
  const drain = ({ applies }: { applies: boolean }) => {
    const taken: Entry[] = [];
    while (delivery.has()) {
      taken.push(...delivery.take());
      if (applies) log.appliedTo(log.delivered);
      log.unload(0, delivery.lastToUnload());
    }
    return taken;
  };
  return { log, delivery, reads, drain };
}

test("an application that keeps up gets everything from memory", () => {
  const { reads, drain } = open();
  expect(drain({ applies: true })).toEqual(onDisk.slice(0, 48));
  expect(reads).toEqual([]);
});

test("entries count with their object overhead", () => {
  expect(open(onDisk, 100).drain({ applies: false })).toEqual(onDisk.slice(0, 2));
});

test("what a slow application is still to get waits on the disk, if it is committed", () => {
  const { log, drain } = open();
  expect(drain({ applies: false })).toEqual(onDisk.slice(0, 3));
  expect(log.unloaded).toEqual({ first: 1, last: 48 });
  log.appliedTo(3);
  log.commitTo(50);
  expect(drain({ applies: true })).toEqual(onDisk.slice(3));
});

test("a conf change in the backlog is known, and wins over the entry that it replaced", () => {
  const entries = onDisk.with(19, { ...normal(20), type: EntryType.ConfChange });
  const { log, drain } = open(entries);
  drain({ applies: false });
  expect(log.hasUnappliedConfChange()).toBe(true);
  log.appliedTo(3);
  expect(drain({ applies: true })).toEqual(entries.slice(3, 48));
  expect(log.hasUnappliedConfChange()).toBe(false);
});

test("a snapshot replaces the entries that were read back", () => {
  const { log, delivery, drain } = open();
  drain({ applies: false });
  log.appliedTo(3);
  expect(delivery.has()).toBe(true);
  const metadata = { index: 60, term: 1, confState: noConfState };
  log.restore({ metadata, data: new Uint8Array(0) });
  log.merge(60, 1, [normal(61)]);
  log.commitTo(61);
  log.beginSave();
  log.endSave();
  log.snapshotInstalled(60);
  expect(drain({ applies: true })).toEqual([normal(61)]);
});
