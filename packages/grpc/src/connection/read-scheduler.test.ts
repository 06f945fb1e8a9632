import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { defaultLimits } from "../limits.ts";
import { type Backlog, type Reader, type ReadFrom, ReadScheduler } from "./read-scheduler.ts";

const KIB = 1024;
const LIMITS = {
  ...defaultLimits,
  readTurnBytesMin: 0,
  backlogBytesMax: 200 * KIB,
  backlogsBytesMax: 300 * KIB,
};

/** Connections whose frames are a kilobyte each and take `frameMs` to serve. */
function serve(frameMs: number, limits = LIMITS) {
  const clock = new SimulatedClock();
  const readScheduler = new ReadScheduler(clock, limits);
  const served: string[] = [];
  const connect = (name: string) => {
    const arrivals: number[] = [];
    const reader = {
      backlog: undefined as Backlog | undefined,
      isPaused: false as boolean,
      read(chunk: Buffer, { offset, framesMax, arrivedMs }: ReadFrom): number {
        const end = Math.min(chunk.length, offset + framesMax * KIB);
        clock.stall(((end - offset) / KIB) * frameMs);
        if (served.at(-1) !== name) served.push(name);
        arrivals.push(arrivedMs);
        return end;
      },
      pause: () => {
        reader.isPaused = true;
      },
      resume: () => {
        reader.isPaused = false;
      },
    } satisfies Reader & { isPaused: boolean };
    const send = (kib: number) =>
      readScheduler.arrived(reader, Buffer.alloc(kib * KIB), clock.nowMs());
    return { reader, arrivals, send };
  };
  /** One turn of the event loop. */
  const turn = () => clock.advance(0);
  return { clock, readScheduler, served, connect, turn };
}

test("what is small, or comes first in a turn, is read at once", () => {
  const { served, connect, readScheduler } = serve(1);
  connect("first").send(64);
  const second = connect("second");
  second.send(64);
  connect("small").send(1);
  expect(served).toEqual(["first", "small"]);
  expect(readScheduler.heldBytes).toBe(64 * KIB);
  // What follows on the same connection keeps its place, however small.
  second.send(1);
  expect(served).toEqual(["first", "small"]);
});

test("each turn reads a minimum, however long that takes", () => {
  const { served, connect } = serve(100, { ...LIMITS, readTurnBytesMin: 128 * KIB });
  for (const name of ["a", "b", "c"]) connect(name).send(64);
  expect(served).toEqual(["a", "b"]);
});

test("waiting sockets are read in turns, a slice each", () => {
  const { served, connect, turn, clock, readScheduler } = serve(0.1);
  connect("first").send(128);
  const [a, b] = [connect("a"), connect("b")];
  const sentMs = clock.nowMs();
  a.send(64);
  b.send(64);
  turn();
  expect(served).toEqual(["first", "a", "b", "a", "b"]);
  expect(readScheduler.heldBytes).toBe(0);
  expect(new Set([...a.arrivals, ...b.arrivals]), "deadlines count from here").toEqual(
    new Set([sentMs]),
  );
});

test("a socket waits while its connection, or all together, hold much memory", () => {
  const { connect, turn } = serve(1);
  connect("first").send(64);
  const [a, b] = [connect("a"), connect("b")];
  for (let i = 0; i < 4; i++) a.send(64);
  b.send(64);
  expect([a.reader.isPaused, b.reader.isPaused]).toEqual([true, true]);
  for (let i = 0; i < 400; i++) turn();
  expect([a.reader.isPaused, b.reader.isPaused]).toEqual([false, false]);
  expect(a.reader.backlog).toBe(undefined);
});

test("nothing more is read from a closed connection", () => {
  const { served, connect, turn, readScheduler } = serve(1);
  connect("first").send(64);
  const [a, b] = [connect("a"), connect("b")];
  a.send(64);
  b.send(64);
  readScheduler.drop(a.reader);
  expect(readScheduler.heldBytes).toBe(64 * KIB);
  for (let i = 0; i < 10; i++) turn();
  expect(served).toEqual(["first", "b"]);
});
