import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { raftLimits } from "./limits.ts";
import { runScript } from "./testing/script.ts";

const folder = fileURLToPath(new URL("../testdata/", import.meta.url));
const scripts = readdirSync(folder).filter((name) => name.endsWith(".txt"));

/** KVORUM_REWRITE=1 writes the transcripts anew; read the difference before committing it. */
describe("interaction scripts", () => {
  it.each(scripts)("%s", (name) => {
    const read = () => readFileSync(folder + name, "utf8");
    const after = runScript(read());
    if (process.env.KVORUM_REWRITE === "1") writeFileSync(folder + name, after);
    expect(after).toBe(read());
  });

  it("finds its scripts", () => {
    expect(scripts.length).toBeGreaterThanOrEqual(20);
  });
});

// Too long for a transcript.
it("a large probe is repeated without its entries, which follow once it gets a response", () => {
  const beat = ["tick 1", "process-ready 1", "deliver-msgs 2 type=MsgHeartbeat", "process-ready 2"];
  const retry = [...beat, "deliver-msgs 1", "process-ready 1"];
  const transcript = runScript(
    [
      "add-nodes 2",
      "campaign 1",
      "stabilize",
      "report-unreachable 1 2",
      `propose 1 ${"x".repeat(raftLimits.repeatedProbeBytesMax + 1)}`,
      "process-ready 1",
      "deliver-msgs 2 drop",
      ...retry,
      "deliver-msgs 2 drop",
      ...retry,
      "stabilize",
      "status 1",
    ].join("\n"),
  );
  const probes = transcript.match(/^ {6}1->2 MsgApp .*/gm)!;
  expect(probes.map((line) => line.includes("Entries"))).toEqual([true, false, false]);
  expect(transcript).toContain("2: replicate match=2");
});
