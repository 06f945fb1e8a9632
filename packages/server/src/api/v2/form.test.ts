import { expect, test } from "vitest";
import { Form, unescapeBytes } from "./form.ts";
import { v2Limits } from "./limits.ts";

test("a plus is a space in a form, and itself in a path", () => {
  const escaped = "a+b%2B%c3%A9é%ff";
  expect(new Form([`value=${escaped}`]).text("value")).toBe("a b+éé\ufffd");
  expect(unescapeBytes(escaped)).toBe("a+b+éé\ufffd");
});

test("a form has a bounded number of fields", () => {
  const fields = (count: number) => new Form([Array(count).fill("a=b").join("&")]);
  expect(fields(v2Limits.formFieldsMax).text("a")).toBe("b");
  expect(() => fields(v2Limits.formFieldsMax + 1)).toThrow("at most 10000 fields");
});
