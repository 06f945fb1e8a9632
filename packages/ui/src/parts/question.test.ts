import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { CallError, Code } from "../api/call-error.ts";
import { Question } from "./question.ts";

/** A question that was asked twice, and a function that responds to either call. */
function askedTwice() {
  const resolvers: ((value: string) => void)[] = [];
  const call = () => new Promise<string>((resolve) => resolvers.push(resolve));
  const question = new Question(call, new SimulatedClock());
  const calls = [question.ask(), question.ask()];
  const respond = async (i: number, value: string) => {
    resolvers[i]!(value);
    await calls[i];
    return question.result.value;
  };
  return { question, respond };
}

test("a slow response is shown although the question was asked again", async () => {
  const { respond } = askedTwice();
  expect(await respond(0, "older")).toMatchObject({ value: "older", isLoading: true });
  expect(await respond(1, "newer")).toMatchObject({ value: "newer", isLoading: false });
});

test("a slow response does not replace that of a later call", async () => {
  const { respond } = askedTwice();
  await respond(1, "newer");
  expect(await respond(0, "older")).toMatchObject({ value: "newer", isLoading: false });
});

test("a slow response is ignored once the question is given up", async () => {
  const { question, respond } = askedTwice();
  question.stop();
  expect((await respond(1, "late")).value).toBeUndefined();
});

/** A polled question whose calls have these outcomes in turn. */
function polled(...outcomes: (string | CallError)[]) {
  const clock = new SimulatedClock();
  const call = async () => {
    const outcome = outcomes.shift();
    if (outcome instanceof CallError) throw outcome;
    return outcome;
  };
  const { ask, result } = new Question(call, clock, 10_000);
  return { clock, ask, result };
}

test("a value is old once no newer one has come for too long", async () => {
  const { clock, ask, result } = polled("first", "second");
  await ask();
  clock.advance(9_000);
  await ask();
  const readAtMs = clock.wallMs();
  clock.advance(9_000);
  expect(result.value.isOld).toBe(false);
  clock.advance(1_000);
  expect(result.value).toMatchObject({ value: "second", isOld: true, readAtMs });
});

test("a value is old from a failed call until the next response", async () => {
  const { ask, result } = polled("first", new CallError(Code.unreachable, "down"), "second");
  await ask();
  await ask();
  expect(result.value).toMatchObject({ value: "first", isOld: true });
  await ask();
  expect(result.value).toMatchObject({ value: "second", isOld: false, error: undefined });
});

test("a value goes when the user may no longer read it", async () => {
  const { ask, result } = polled("secret", new CallError(Code.permissionDenied, "denied"));
  await ask();
  await ask();
  expect(result.value).toMatchObject({ value: undefined, readAtMs: undefined, isOld: false });
});
