import { SimulatedClock } from "@kvorum/base";
import { beforeEach, expect, test } from "vitest";
import { authLimits } from "../limits.ts";
import { SimpleTokens } from "./simple-tokens.ts";

const TTL_MS = 1_000;
const waiter = { cancelled: false };
const revision = () => 7;
const login = (index: number, username = "ann") => ({ username, prefix: "abc", index });
const ann = { username: "ann", revision: 7 };

let clock: SimulatedClock;
let appliedIndex: number;
let tokens: SimpleTokens;

beforeEach(() => {
  clock = new SimulatedClock();
  appliedIndex = 10;
  tokens = new SimpleTokens({ clock, ttlMs: TTL_MS, appliedIndex: () => appliedIndex });
});

test("a prefix has sixteen letters, another each time", () => {
  const [first, second] = [tokens.newPrefix(), tokens.newPrefix()];
  expect(first).toMatch(/^[a-zA-Z]{16}$/);
  expect(second).not.toBe(first);
});

test("a token lives as long as it is used", () => {
  const token = tokens.issue(login(5));
  expect(token).toBe("abc.5");
  for (let i = 0; i < 3; i++) {
    clock.advance(TTL_MS - 1);
    expect(tokens.holder(token, revision, waiter)).toEqual(ann);
  }
  clock.advance(TTL_MS + 1);
  expect(tokens.holder(token, revision, waiter)).toBeUndefined();
});

test("calls that are marked as idle are served, but let the token expire", () => {
  const token = tokens.issue(login(5));
  const idle = { ...waiter, metadata: new Map([["kvorum-idle", "1"]]) };
  const served = Array.from({ length: 20 }, () => {
    clock.advance(TTL_MS / 10);
    return tokens.holder(token, revision, idle);
  });
  expect(served.slice(0, 10)).toEqual(Array(10).fill(ann));
  expect(served.at(-1)).toBeUndefined();
});

test("what is no token is refused at once", () => {
  tokens.issue(login(5));
  for (const text of ["", "abc", "abc.", "abc.5.", "abc.x", "abc.-5", "xyz.5", "abc.4"]) {
    expect(tokens.holder(text, revision, waiter), text).toBeUndefined();
  }
});

test.each([10, 12])("a token waits for its login, the entry behind its index %i", async (index) => {
  const found = tokens.holder(`abc.${index}`, revision, waiter);
  appliedIndex = index;
  await clock.run(50);
  appliedIndex = index + 1;
  tokens.issue(login(index));
  clock.advance(50);
  expect(await found).toEqual(ann);
});

test("a token of an entry that never comes, as after a restore, is refused in the end", async () => {
  const found = tokens.holder("abc.999999", revision, waiter);
  clock.advance(authLimits.tokenWaitMs + 50);
  expect(await found).toBeUndefined();
});

test("it is refused before the deadline of its call", async () => {
  const found = tokens.holder("abc.999999", revision, { ...waiter, deadlineMs: 2_000 });
  clock.advance(1_100);
  expect(await found).toBeUndefined();
});

test("nobody waits for a client that is gone", async () => {
  const caller = { cancelled: false };
  const found = tokens.holder("abc.999999", revision, caller);
  caller.cancelled = true;
  clock.advance(50);
  expect(await found).toBeUndefined();
});

test("a user's tokens are forgotten together", () => {
  const [mine, other] = [tokens.issue(login(5)), tokens.issue(login(6, "bob"))];
  tokens.forget("ann");
  expect(tokens.holder(mine, revision, waiter)).toBeUndefined();
  expect(tokens.holder(other, revision, waiter)).toMatchObject({ username: "bob" });
  tokens.forgetAll();
  expect(tokens.holder(other, revision, waiter)).toBeUndefined();
});
