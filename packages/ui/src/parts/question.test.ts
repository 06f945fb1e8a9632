import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { CallError, Code } from "../api/call-error.js";
import { Question } from "./question.js";

/** A question that was asked twice, and a function that answers either call. */
function askedTwice() {
  const resolvers: ((value: string) => void)[] = [];
  const call = () => new Promise<string>((resolve) => resolvers.push(resolve));
  const question = new Question(call, new SimulatedClock());
  const calls = [question.ask(), question.ask()];
  const answer = async (i: number, value: string) => {
    resolvers[i]!(value);
    await calls[i];
    return question.answer.value;
  };
  return { question, answer };
}

test("a slow answer is shown although the question was asked again", async () => {
  const { answer } = askedTwice();
  expect(await answer(0, "older")).toMatchObject({ value: "older", isLoading: true });
  expect(await answer(1, "newer")).toMatchObject({ value: "newer", isLoading: false });
});

test("a slow answer does not replace that of a later call", async () => {
  const { answer } = askedTwice();
  await answer(1, "newer");
  expect(await answer(0, "older")).toMatchObject({ value: "newer", isLoading: false });
});

test("a slow answer is ignored once the question is given up", async () => {
  const { question, answer } = askedTwice();
  question.stop();
  expect((await answer(1, "late")).value).toBeUndefined();
});

/** A polled question whose calls have these outcomes in turn. */
function polled(...outcomes: (string | CallError)[]) {
  const clock = new SimulatedClock();
  const call = async () => {
    const outcome = outcomes.shift();
    if (outcome instanceof CallError) throw outcome;
    return outcome;
  };
  const { ask, answer } = new Question(call, clock, 10_000);
  return { clock, ask, answer };
}

test("a value is old once no newer one has come for too long", async () => {
  const { clock, ask, answer } = polled("first", "second");
  await ask();
  clock.advance(9_000);
  await ask();
  const readAtMs = clock.wallMs();
  clock.advance(9_000);
  expect(answer.value.isOld).toBe(false);
  clock.advance(1_000);
  expect(answer.value).toMatchObject({ value: "second", isOld: true, readAtMs });
});

test("a value is old from a failed call until the next answer", async () => {
  const { ask, answer } = polled("first", new CallError(Code.unreachable, "down"), "second");
  await ask();
  await ask();
  expect(answer.value).toMatchObject({ value: "first", isOld: true });
  await ask();
  expect(answer.value).toMatchObject({ value: "second", isOld: false, error: undefined });
});

test("a value goes when the user may no longer read it", async () => {
  const { ask, answer } = polled("secret", new CallError(Code.permissionDenied, "denied"));
  await ask();
  await ask();
  expect(answer.value).toMatchObject({ value: undefined, readAtMs: undefined, isOld: false });
});
