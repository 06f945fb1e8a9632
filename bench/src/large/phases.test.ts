import { expect, it } from "vitest";
import { findPhases, PHASES } from "./phases.ts";

const names = (list?: string, minutes?: number): string[] =>
  findPhases(list, minutes).map(({ name }) => name);

it("puts the filling first, updates before other changes, and the follower last", () => {
  expect(names()).toEqual(PHASES.map(({ name }) => name).filter((name) => name !== "late-watch"));
  expect(names("late-watch")).toEqual(["fill", "late-watch"]);
  expect(names("snapshot,restart")).toEqual(["fill", "restart", "snapshot"]);
  expect(names("follower,crash", 5)).toEqual(["fill", "updates", "crash", "follower"]);
  expect(names("follower")).toEqual(["fill", "follower"]);
  expect(names("fill")).toEqual(["fill"]);
  expect(() => names("fill,backup")).toThrow("--phases backup: there are fill, restart,");
});

it("takes the updates among the names, but only with their length", () => {
  expect(names("updates", 60)).toEqual(["fill", "updates"]);
  expect(() => names("updates")).toThrow("as with --updates 60");
});
