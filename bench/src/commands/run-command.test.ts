import { expect, it, onTestFinished, vi } from "vitest";
import { BenchError } from "../bench-error.js";
import { runCommand } from "./run-command.js";

/** Runs a command line; `refusal` is the message of a usage error. */
async function run(line: string) {
  const log = vi.spyOn(console, "log").mockImplementation(() => undefined);
  const error = vi.spyOn(console, "error").mockImplementation(() => undefined);
  onTestFinished(() => void vi.restoreAllMocks());
  let refusal: string | undefined;
  try {
    await runCommand(line.split(" "));
  } catch (thrown) {
    if (!(thrown instanceof BenchError) || thrown.code !== "USAGE") throw thrown;
    refusal = thrown.message;
  }
  const [stdout, stderr] = [log, error].map((spy) => spy.mock.calls.join("\n"));
  log.mockClear();
  error.mockClear();
  return { refusal, stdout, stderr };
}

it.each([
  ["--workloads put --workloads range", "only --workloads range counts"],
  ["--seconds=1 --seconds 2 --seconds 3", "only --seconds 3 counts"],
])("warns that the last value of %s counts", async (flags, warning) => {
  const { refusal, stderr } = await run(`load ${flags} --help`);
  expect(refusal).toBeUndefined();
  expect(stderr).toContain(warning);
});

it("does not warn of a repetition that loses no value", async () => {
  const { stderr } = await run("compare --etcd a --etcd b --tls --tls --seed 1 --seed 1 --help");
  expect(stderr).toBe("");
});
