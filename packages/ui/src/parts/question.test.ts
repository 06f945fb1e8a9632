import { expect, test } from "vitest";
import { Question } from "./question.js";

/** A question that was asked twice, and a function that answers either call. */
function askedTwice() {
  const resolvers: ((value: string) => void)[] = [];
  const question = new Question(() => new Promise<string>((resolve) => resolvers.push(resolve)));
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
