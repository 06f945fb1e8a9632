import { mvccpb } from "@kvorum/api";
import { expect, it } from "vitest";
import { Population } from "../objects/population.ts";
import { StoredObjects } from "../objects/stored-objects.ts";
import { eventFault } from "./object-watch.ts";

const objects = new StoredObjects(
  new Population([
    { name: "/registry/pods/a", values: ["x", "yy", "zzz"].map((text) => Buffer.from(text)) },
  ]),
);
for (const number of [objects.next(), objects.next()]) {
  for (let revision = 1; revision <= 3; revision++) objects.wasPut(number, revision);
}

function record(number: number, version: number, valueVersion = version) {
  const { population } = objects;
  return {
    key: population.keyOf(number),
    value: population.valueAt(number, valueVersion),
    version,
  };
}

const deletion = { type: mvccpb.Event_EventType.DELETE, kv: { key: record(0, 1).key } };

it.each([
  ["a creation", { kv: record(0, 1) }, undefined],
  ["an update", { kv: record(0, 3), prevKv: record(0, 2) }, undefined],
  ["a deletion", { ...deletion, prevKv: record(0, 3) }, undefined],
  ["an update alone", { kv: record(0, 3) }, "without the old value"],
  ["a deletion alone", deletion, "without the old value"],
  ["a wrong new value", { kv: record(0, 3, 1), prevKv: record(0, 2) }, "another value"],
  ["a wrong old value", { kv: record(0, 3), prevKv: record(0, 2, 1) }, "another value"],
  ["a version left out", { kv: record(0, 3), prevKv: record(0, 1) }, "an older value"],
  ["the same in a deletion", { ...deletion, prevKv: record(0, 2) }, "an older value"],
  ["two objects", { kv: record(0, 3), prevKv: record(1, 2) }, "another object"],
])("judges the event of %s", (_, event, fault) => {
  const bytes = Buffer.from(mvccpb.Event.encode(mvccpb.Event.fromPartial(event)).finish());
  const found = eventFault(objects, { bytes, start: 0, end: bytes.length });
  expect(found).toEqual(fault === undefined ? undefined : expect.stringContaining(fault));
});
