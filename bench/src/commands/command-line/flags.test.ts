import { symlinkSync } from "node:fs";
import { devNull } from "node:os";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, it } from "vitest";
import { BenchError } from "../../bench-error.ts";
import { parseMembers, settingsOf } from "../../compare/settings.ts";
import { findWorkloads } from "../../workloads/catalogue.ts";
import { sweepOf } from "../planning/sweep.ts";
import { parseCommandLine } from "./command-line.ts";
import { loadOptions, roundsOf, targetsOf } from "./flag-values.ts";
import { VERBS } from "./flags.ts";
import { checkPaths } from "./output-paths.ts";
import { helpText } from "./program.ts";
import { programName } from "./program-name.ts";

function faultOf(what: () => unknown): string {
  try {
    what();
  } catch (error) {
    if (error instanceof BenchError && error.code === "USAGE") return error.message;
    throw error;
  }
  return "no fault";
}

describe("the command line", () => {
  it("compares unless it is told otherwise, and can be typed again", () => {
    expect(parseCommandLine([])).toMatchObject({ verb: "compare", text: "kvorum-bench" });
    const line = parseCommandLine(["compare", "--keys", "10,20", "--scratch-dir", "/a b"])!;
    expect(line.verb).toBe("compare");
    expect(line.text).toBe('kvorum-bench compare --keys 10,20 --scratch-dir "/a b"');
  });

  it("is named as it was started", () => {
    const script = { npm_package_name: "kvorum", npm_lifecycle_event: "bench" };
    expect(programName(script)).toBe("npm run bench --");
    expect(programName({ ...script, npm_package_name: "a-users-project" })).toBe("kvorum-bench");
    expect(helpText(undefined)).not.toContain("npm run");
  });

  it("takes the first engine as the reference without etcd, and tells twins apart", async () => {
    const targets = await targetsOf({ "no-etcd": true, engines: "memory,lmdb,memory" });
    expect(targets.map(({ name, isReference }) => [name, isReference])).toEqual([
      ["kvorum memory", true],
      ["kvorum lmdb", false],
      ["kvorum memory #2", false],
    ]);
  });

  it.each([
    [["--nothing"], "unknown option '--nothing'"],
    [["paint", "--help"], "paint is no command; there are: compare"],
    [["large", "--size", "1GB"], "replay --size 20GB"],
    [["kubernetes"], "use replay"],
    [["compare", "put"], "too many arguments"],
    [["--json", "--quick"], "--json needs a value"],
    [["engines", "--rate", "5"], "unknown option '--rate'"],
  ])("refuses %j and says why", (args, fault) => {
    expect(faultOf(() => parseCommandLine(args))).toContain(fault);
    expect(faultOf(() => parseCommandLine(args))).toContain("--help");
  });

  it("reads numbers and rounds, or names the flag that is wrong", () => {
    const { flags } = parseCommandLine(["--keys", "500", "--quick"])!;
    expect(loadOptions(flags)).toMatchObject({ keyCount: 500, seconds: 0.7 });
    expect(loadOptions({ keys: "7" })).toMatchObject({ keyCount: 7, seconds: 3 });
    expect(faultOf(() => loadOptions({ seconds: "soon" }))).toContain('--seconds "soon"');
    expect(faultOf(() => roundsOf({ rounds: "0" }))).toContain("--rounds 0");
  });

  it("reads sizes with units, also in a range and in a sweep", () => {
    const load = loadOptions({ "value-size": "4KB", "key-size": "0.5 KiB" });
    expect(load).toMatchObject({ valueBytes: 4000, keyBytes: 512 });
    expect(loadOptions({ "value-size": "100-1MiB" }).valueRange).toEqual([100, 2 ** 20]);
    const points = sweepOf(parseCommandLine(["--value-size", "4kB,256B,1KiB"])!);
    expect(points.map(({ at }) => at[0]!.value)).toEqual([256, 1024, 4000]);
    for (const text of ["4K", "KB", "1KB-100", "1-2-3", "1KB-"]) {
      expect(faultOf(() => loadOptions({ "value-size": text }))).toContain("such as 256, 4KB");
    }
    expect(faultOf(() => loadOptions({ "value-size": "2MB" }))).toContain("from 0 to 1048576");
    expect(faultOf(() => loadOptions({ keys: "4KB" }))).toContain("is no number");
  });

  it("gives no two reports one file, unless that is a device", () => {
    const directory = scratchDirectory("outputs");
    symlinkSync(directory, join(directory, "link"));
    const [json, csv] = [join(directory, "report"), join(directory, "link", "report")];
    expect(faultOf(() => checkPaths({ json, csv }))).toContain("is the file of --json too");
    expect(faultOf(() => checkPaths({ file: json, chart: json }))).toContain("page to update");
    expect(faultOf(() => checkPaths({ json: devNull, html: devNull }))).toBe("no fault");
  });

  it.each(["replay", "advise --quick", "compare --quick"])(
    "names in the help every default that %s uses",
    (line) => {
      const { verb, flags, given } = parseCommandLine(line.split(" "))!;
      const entries = helpText(verb)
        .split(/\n(?= {2}--)/)
        .map((text) => text.replace(/\s+/g, " "));
      for (const [name, value] of Object.entries(flags).filter(([name]) => !(name in given))) {
        const entry = entries.find((text) => text.startsWith(` --${name} `));
        if (entry !== undefined) expect(entry).toMatch(new RegExp(`(default:|;) ${value}[ ;)]`));
      }
    },
  );

  it.each(VERBS)("has a help of %s within a terminal's width", (verb) => {
    const lines = helpText(verb).split("\n");
    expect(lines[0]).toBe(`Usage: kvorum-bench ${verb} [flags]`);
    expect(lines.filter((line) => line.length > 100)).toEqual([]);
  });
});

describe("the rows of a comparison", () => {
  const workloads = findWorkloads(["put", "range", "restart"]);

  it("are the workloads of one process, with the filling that they need", () => {
    const [setting] = settingsOf([1], workloads);
    expect(setting!.rows.map(({ name }) => name)).toEqual(["fill", "put", "range", "restart"]);
    const [unfilled] = settingsOf([1], findWorkloads(["put"]));
    expect(unfilled!.rows.map(({ name }) => name)).toEqual(["put"]);
  });

  it("are of three members those at the leader and at a follower", () => {
    const [one, three] = settingsOf(parseMembers("1,3"), workloads);
    expect(one!.members).toBe(1);
    expect(three!.rows.map(({ name, side }) => [name, side])).toEqual([
      ["fill@3-leader", "leader"],
      ["put@3-leader", "leader"],
      ["range@3-leader", "leader"],
      ["put@3-follower", "follower"],
      ["range@3-follower", "follower"],
    ]);
  });

  it("know one and three members", () => {
    for (const text of ["2", "", "1,1", "3,x"]) {
      expect(faultOf(() => parseMembers(text))).toContain(`--members ${text}:`);
    }
  });
});
