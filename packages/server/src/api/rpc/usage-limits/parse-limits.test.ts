import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { limitsOf } from "./limits-file.ts";
import { parseLimits } from "./parse-limits.ts";

/** Each limit as a line, or the error's message. */
function read(text: string | Buffer): string[] | string {
  const parsed = parseLimits(Buffer.from(text));
  if (parsed.kind === "error") return parsed.message;
  return limitsOf(parsed.rules).map(({ name, key, limit }) => `${name} ${key} ${limit.max}`);
}

const SAMPLE = `prefixes:
  /registry/events/: { bytes: 500MB, keys: 1000000 }
clients:
  ann: { writes-per-second: 0.5, read-bytes-per-second: 1.5 KiB, leases: 0 }
  "*": { writes-per-second: 1000 }    # each other client
`;
const LIMITS = [
  "/registry/events/ bytes 500000000",
  "/registry/events/ keys 1000000",
  "ann writes-per-second 0.5",
  "ann read-bytes-per-second 1536",
  "ann leases 0",
  "* writes-per-second 1000",
];

test.each([
  ["as in the manual", SAMPLE],
  ["from Windows", `\ufeff${SAMPLE.replaceAll("\n", "\r\n")}`],
  ["between document markers", `---\n${SAMPLE}---\n`],
  ["from Helm", SAMPLE.replace("1000000", "1e+06").replace("500MB", '"500_000_000"')],
])("a file %s is read", (_, text) => {
  expect(read(text)).toEqual(LIMITS);
});

test("all keys are optional, names stay text, and anchors work", () => {
  for (const text of ["", "# none\n", "{}", "prefixes:\nclients: null", "clients: { ann: }"]) {
    expect(read(text)).toEqual([]);
  }
  const text = "clients:\n  007: &a { leases: 1 }\n  no: *a\n  '::1': { <<: *a, watches: 2 }";
  expect(read(text)).toEqual(["007 leases 1", "no leases 1", "::1 leases 1", "::1 watches 2"]);
});

test.each([
  ["[fd00::ab]", "fd00::ab"],
  ["FD00:0:0:0:0:0:0:00AB", "fd00::ab"],
  ["fe80::1%eth0", "fe80::1"],
  ["::ffff:10.0.0.2", "10.0.0.2"],
  ["[::FFFF:a00:2]", "10.0.0.2"],
  ["010.000.000.002", "10.0.0.2"],
  ["system:Node", "system:Node"],
  ["AB:CD:EF", "AB:CD:EF"],
])("the client %s is read as %s", (written, name) => {
  expect(read(`clients: { "${written}": { leases: 1 } }`)).toEqual([`${name} leases 1`]);
});

test("two spellings of one address are refused", () => {
  expect(read('clients:\n  "::1": {}\n  "[0::1]": {}')).toContain("line 3: ");
});

test.each([
  ['"*"', "10.0.0.2:41234", 'line 5: "10.0.0.2:41234" matches only itself: write the address'],
  ['"*"', '"http://[::1]"', 'line 5: "http://[::1]" matches only itself: write the address'],
  ["500MB", "500M", 'line 2: bytes can\'t be "500M": write a size such as 500MB'],
  ["500MB", "500.000", "line 2: bytes can't be"],
  ["500MB", "", "line 2: bytes can't be empty"],
  ["1000000", "1,000", 'line 2: the key "000" is unknown here: write numbers without commas'],
  ["1000000", "1,000,000", "line 2: "],
  ["1000000", "-1", 'line 2: keys can\'t be "-1": write a number'],
  ["0.5", "0", 'line 4: writes-per-second can\'t be "0": leave it out'],
  ["leases", "lease", 'line 4: the key "lease" is unknown here: check the indentation'],
  ["clients", "client", 'line 3: the key "client" is unknown'],
  ["  ann", "ann", "line 5: "],
  ['"*"', "*", 'line 5: write "*" in quotes'],
  ['"*"', "ann", "line 5: Map keys must be unique"],
  ['"*"', "\u201c*\u201d", 'line 5: "\u201c*\u201d" matches only itself: use plain quotes'],
  ['"*"', "10.0.0.0/8", 'line 5: "10.0.0.0/8" matches only itself: name each client'],
  ["events/", "events/*", 'line 2: "/registry/events/*" matches only itself: leave out the "*"'],
  ["  ann", "\u00a0\u00a0ann", "line 4: replace its no-break space"],
  ["  /registry", "  - /registry", 'line 1: "prefixes" is a list: write a mapping'],
  ["clients:", "---\nclients:", 'line 3: remove the "---"'],
])("%s written as %s is refused with its line", (right, wrong, message) => {
  expect(read(SAMPLE.replace(right, wrong))).toContain(`has a mistake in ${message}`);
});

test("a file that is too large is refused", () => {
  const entries = Array.from({ length: 1_001 }, (_, i) => `  /${i}/: { keys: 1 }\n`);
  expect(read(`prefixes:\n${entries.join("")}`)).toContain("has 1001 entries, but may have 1000");
  expect(read(Buffer.alloc(1e6, "#"))).toContain("has 1000000 bytes");
});

test("a damaged file gives limits or a message, and never throws", () => {
  const prng = createPrng(testSeed());
  const marks = "{}[]:,*&!|>-?#'\"\n \t<0e.";
  for (let i = 0; i < 300; i++) {
    const text = [...SAMPLE];
    for (let edits = 0; edits < 3; edits++) {
      text.splice(prng.below(text.length), prng.below(3), marks[prng.below(marks.length)]!);
    }
    expect(`${read(text.join(""))}`).not.toMatch(/NaN|undefined|Cannot read/);
  }
});
