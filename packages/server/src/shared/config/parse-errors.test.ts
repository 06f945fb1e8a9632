import { describe, expect, it } from "vitest";
import { type ParseInput, type ParseResult, parseConfig } from "./parse-config.ts";
import { usageErrorCases, verifyErrorCases } from "./testing/parse-error-cases.ts";

function parse(argv: readonly string[], rest: Partial<ParseInput> = {}): ParseResult {
  const readFile = (path: string) => {
    throw Object.assign(new Error(`ENOENT: ${path}`), { code: "ENOENT" });
  };
  return parseConfig({ argv, env: {}, readFile, ...rest });
}

function verifyErrorOf(result: ParseResult): unknown {
  if (result.kind !== "error") throw new Error(`parsed: ${result.kind}`);
  expect(result.exitCode).toBe(1);
  return result.notices.find((n) => n.message === "failed to verify flags")?.fields?.error;
}

function startErrorOf(result: ParseResult): unknown {
  if (result.kind !== "error") throw new Error(`parsed: ${result.kind}`);
  expect(result.exitCode).toBe(1);
  const last = result.notices.at(-1);
  expect([last?.level, last?.message]).toEqual(["fatal", "discovery failed"]);
  return last?.fields?.error;
}

describe("usage errors end with status 2 and the usage", () => {
  it.each(usageErrorCases)("%j", (argv, message) => {
    const result = parse(argv);
    expect(result).toMatchObject({ kind: "error", exitCode: 2, notices: [] });
    if (result.kind !== "error") return;
    expect(result.lines[0]).toBe(message);
    expect(result.lines[1]).toMatch(/^Usage:/);
  });

  it.each([
    [["--Data-Dir=x"], "flag provided but not defined: -Data-Dir; write --data-dir"],
    [["--data_dir", "x"], "flag provided but not defined: -data_dir; write --data-dir"],
    [["-–data-dir=x"], /-–data-dir; write --data-dir \(it begins with a typographic dash/],
  ])("%j is told what was meant", (argv, message) => {
    const result = parse(argv);
    if (result.kind !== "error") throw new Error(`parsed: ${result.kind}`);
    expect(result.exitCode).toBe(2);
    expect(result.lines[0]).toMatch(message);
  });

  it("an unknown log level ends with status 2, as etcd's panic does", () => {
    const result = parse(["--log-level=x"]);
    expect(result).toMatchObject({
      kind: "error",
      exitCode: 2,
      lines: ['unrecognized level: "x"'],
    });
  });

  it("does not show the value of a secret", () => {
    expect(JSON.stringify(parse(["--discovery-password=pw1", "x"]))).not.toContain("pw1");
    expect(JSON.stringify(parse(["--discovery-user", "u:pw2"]))).not.toContain("pw2");
    expect(JSON.stringify(parse([], { env: { ETCD_DISCOVERY_PASSWORD: "pw3" } }))).not.toContain(
      "pw3",
    );
  });
});

describe("errors of the checks end with status 1", () => {
  it.each(["info", "warn", "error", "fatal"])("are told at --log-level %s, too", (level) => {
    const result = parse([`--log-level=${level}`, "--listen-client-urls=http://127.0.0.1:1"]);
    if (result.kind !== "error") throw new Error(`parsed: ${result.kind}`);
    const told = result.notices.find(({ message }) => message === "failed to verify flags");
    expect(told?.level).toBe(level === "info" || level === "warn" ? "warn" : "fatal");
    expect(result.logging.level).toBe(level);
  });

  it.each(verifyErrorCases)("%j", (argv, message) => {
    expect(verifyErrorOf(parse(argv))).toBe(message);
  });

  it("a cipher suite that Go does not know fails the start", () => {
    expect(startErrorOf(parse(["--cipher-suites=x"]))).toBe('unexpected TLS cipher suite "x"');
  });

  it.each([
    [["--memory-mlock"], /^--memory-mlock is not supported/],
    [
      ["--feature-gates=AllAlpha=true,LeaseCheckpoint=false,LeaseCheckpointPersist=false"],
      /^feature gate PriorityRequest is not supported/,
    ],
  ] as const)("%j is refused, because it is not built", (argv, message) => {
    expect(verifyErrorOf(parse(argv))).toMatch(message);
  });

  it("accepts an unbuilt flag at its default", () => {
    const argv = ["--memory-mlock=false"];
    expect(parse(argv).kind).toBe("run");
  });

  it("adds the second line about missing advertise URLs", () => {
    const result = parse(["--listen-client-urls=http://127.0.0.1:1"]);
    expect(result.kind === "error" && result.notices.at(-1)?.message).toBe(
      "advertise client URLs are not set",
    );
  });
});

describe("texts that were changed on their way", () => {
  it.each(["–data-dir", "—data-dir", "—data-dir=x", "−−data-dir"])("%s is no flag", (word) => {
    expect(verifyErrorOf(parse([word, "x"]))).toBe(
      `"${word}" is not a valid flag; write --data-dir ` +
        "(it begins with a typographic dash, as pasted texts do)",
    );
  });

  it("a secret may begin with any sign", () => {
    expect(parse(["--discovery-password=“x"]).kind).toBe("run");
  });

  it("an argument in another encoding is refused", () => {
    const result = parse(["--name=b\ufffdro"]);
    expect(verifyErrorOf(result)).toBe("argument 1 is not UTF-8: write it in UTF-8");
  });

  it("unknown variables are reported if their name is close to a flag's", () => {
    const env = { etcd_name: "a", KVORUM_WAL_DIR: "b", Kvorum_Backend: "c", KVORUM_SEED: "1" };
    const result = parse(["--pre-vote"], { env });
    const notices = result.kind === "run" ? result.notices : [];
    const told = notices.filter(({ message }) => message === "environment variable has no effect");
    expect(told.map(({ fields }) => fields)).toEqual([
      { "environment-variable": "etcd_name", "write-instead": "ETCD_NAME" },
      { "environment-variable": "KVORUM_WAL_DIR", "write-instead": "ETCD_WAL_DIR" },
      { "environment-variable": "Kvorum_Backend", "write-instead": "KVORUM_BACKEND" },
    ]);
    expect(result.kind === "run" && result.config.member.name).toBe("default");
  });
});
