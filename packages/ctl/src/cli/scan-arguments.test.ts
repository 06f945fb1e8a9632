import { expect, test } from "vitest";
import { globals } from "../ctl/globals.ts";
import { kvorumctl } from "../ctl/kvorumctl-tool.ts";
import { scanArguments } from "./scan-arguments.ts";

function scan(line: string) {
  const { path, flags, args, separator } = scanArguments(kvorumctl, line.split(" "));
  return { path: path.slice(1).join(" "), flags, args, separator };
}

test("flags may stand anywhere, in any of Go's spellings", () => {
  const flags = ["--write-out=json", "--prefix=true", "--limit=3", "--hex=false"];
  const expected = { path: "get", flags, args: ["a", "b"], separator: undefined };
  expect(scan("-w json get --prefix a --limit 3 b --hex=false")).toEqual(expected);
  expect(scan("-wjson get -prefix a -limit=3 b -hex=false")).toEqual(expected);
  expect(scan("--write-out=json get a --prefix=true b --limit 3 --hex=false").flags).toEqual(flags);
});

test.each([
  ["endpoint --cluster health", "endpoint health --cluster"],
  ["-w table endpoint --cluster status", "endpoint status -w table --cluster"],
  ["--ttl 5 lock x", "lock x --ttl 5"],
])("a verb's flag may stand before it: %s", (line, usual) => {
  expect(scan(line)).toEqual(scan(usual));
});

test("help is a command before a verb, and an argument after it", () => {
  expect(scan("--hex help lock l -- x")).toEqual(scan("--hex lock --help l -- x"));
  expect(scan("--help -- del k").args).toEqual([]);
  expect(scan("get help")).toMatchObject({ args: ["help"], flags: [] });
});

test("what stands behind -- is an argument", () => {
  expect(scan("put k -- -v")).toMatchObject({ args: ["k", "-v"], separator: 1, flags: [] });
  expect(scan("put -- --k v")).toMatchObject({ args: ["--k", "v"], separator: 0 });
  expect(scan("watch k -- sh -c --")).toMatchObject({ args: ["k", "sh", "-c", "--"] });
});

test.each([
  ["t", "txn"],
  ["r list", "role list"],
  ["snapshot s file", "snapshot save"],
])("newer verbs leave %j unambiguous", (line, path) => {
  expect(scan(line).path).toBe(path);
});

test("commands may be cut short, and know their aliases", () => {
  expect(scan("snap sa x").path).toBe("snapshot save");
  expect(scan("compact 3").path).toBe("compaction");
  expect(scan("lease time 1").path).toBe("lease timetolive");
});

test.each([
  ["nope", 'unknown command "nope" for "kvorumctl"'],
  ["m x", 'unknown command "m" for "kvorumctl"'],
  ["get -x", "unknown shorthand flag: 'x' in -x"],
  ["get a -w", "flag needs an argument: 'w' in -w"],
  ["get a --limit", "flag needs an argument: --limit"],
])("%s is refused as cobra does", (line, message) => {
  expect(() => scan(line)).toThrow(message);
});

test("a mistyped command gets a list of those that may be meant", () => {
  expect(() => scan("gte k")).toThrow(
    'unknown command "gte" for "kvorumctl"\n\nDid you mean this?\n\tget\n',
  );
  expect(() => scan("lease grnat 5")).toThrow("Did you mean this?\n\tgrant\n");
  expect(() => scan("nonsense")).toThrow(/^unknown command "nonsense" for "kvorumctl"$/);
});

test("every global flag is known before and behind the command", () => {
  for (const name of Object.keys(globals)) {
    expect(scan(`--${name}=true get a`).flags).toEqual([`--${name}=true`]);
    expect(scan(`get a --${name}=true`).flags).toEqual([`--${name}=true`]);
  }
});

test.each([
  ["get –prefix a", "–prefix", "--prefix"],
  ["get a —limit=3", "—limit=3", "--limit=3"],
  ["—endpoints=h:1 get a", "—endpoints=h:1", "--endpoints=h:1"],
  ["put k –lease=1", "–lease=1", "--lease=1"],
  ["put k –ignore-value", "–ignore-value", "--ignore-value"],
  ["put –lease 1", "–lease", "--lease"],
  ["del k –user", "–user", "--user"],
  ["get a –w json", "–w", "-w"],
])("%s is pasted text, and no key", (line, word, meant) => {
  const message = `"${word}" begins with a typographic dash, as pasted texts do: write ${meant}; `;
  expect(() => scan(line)).toThrow(message);
});

test("what begins with such a dash and is no flag, or stands behind --, is an argument", () => {
  expect(scan("get –nothing").args).toEqual(["–nothing"]);
  expect(scan("get -- –prefix").args).toEqual(["–prefix"]);
});
