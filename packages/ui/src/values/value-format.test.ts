import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { bytesOfText } from "../api/bytes.ts";
import { comparableText, formsOf } from "./value-format.ts";
import { yamlOf } from "./yaml-text.ts";

/** A field with a length, of an encoded message. */
const field = (number: number, value: string) =>
  String.fromCharCode((number << 3) | 2, value.length) + value;

const pod = `k8s\0${field(1, field(1, "v1") + field(2, "Pod"))}${field(
  2,
  field(1, field(1, "web-0") + field(3, "shop") + field(11, field(1, "app") + field(2, "web"))) +
    field(2, `\x08\x96\x01${field(2, "\xff\x00")}`),
)}`;

describe("a value", () => {
  test("is shown first in the form that says most", () => {
    const first = (text: string) => formsOf(bytesOfText(text)).names[0];
    expect(first('{"a": 1}')).toBe("json");
    expect(first("a: 1\nb:\n  - c\n")).toBe("yaml");
    expect(first("Note: free shipping until Friday")).toBe("text");
    expect(first("42")).toBe("text");
    expect(formsOf("\xff\x00").names).toEqual(["hex"]);
    // UTF-8, but by chance.
    expect(formsOf("\x08\x01").names).toEqual(["hex"]);
  });

  test("that is an object of Kubernetes says which, encoded and as JSON", () => {
    expect(formsOf(pod).object).toEqual({
      apiVersion: "v1",
      kind: "Pod",
      namespace: "shop",
      name: "web-0",
      labels: { app: "web" },
      protobuf: expect.stringContaining("web-0"),
    });
    const tab = '{"kind": "CronTab", "apiVersion": "a/v1", "metadata": {"name": "n"}}';
    expect(formsOf(tab).object).toMatchObject({ kind: "CronTab", name: "n", namespace: "" });
    expect(formsOf('{"kind": "of cheese"}').object).toBeUndefined();
    expect(formsOf("k8s\0 is no object").object).toBeUndefined();
  });

  test("in JSON keeps every token as it is written", async () => {
    const text = '{"n":12345678901234567890,"f":1.50,"s":"\\u00e9 {}","e":{},"n":[]}';
    const shown = comparableText(text, { kinds: {}, messages: {} });
    expect(shown.text.split("\n")).toEqual([
      "{",
      '  "n": 12345678901234567890,',
      '  "f": 1.50,',
      '  "s": "\\u00e9 {}",',
      '  "e": {},',
      '  "n": []',
      "}",
    ]);
    expect(await yamlOf('{"n": 12345678901234567890, "l": ["a: b", "no"], "t": "1"}')).toBe(
      'n: 12345678901234567890\nl:\n  - "a: b"\n  - no\nt: "1"\n',
    );
  });
});

test("JSON as YAML keeps duplicate names", async () => {
  expect(await yamlOf('{"a":1,"a":2}')).toBe("a: 1\na: 2\n");
});

test.each([
  "0.12345678901234567890123",
  "12345678901234567890.5",
  "1e999",
  "1.0E+2",
  "-0",
  "1e-400",
])("JSON as YAML keeps the number %s", async (number) => {
  expect(await yamlOf(`{"n":[${number}],"s":"${number}"}`)).toBe(
    `n:\n  - ${number}\ns: "${number}"\n`,
  );
});

test("JSON as YAML keeps a string of blanks, and ignores those between tokens", async () => {
  expect(parse(await yamlOf('[\r" \\n"]'))).toEqual([" \n"]);
});
