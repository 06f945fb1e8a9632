import { exitWhenWritten, runProcess } from "./cli/run-process.ts";
import { kvorumctl } from "./ctl/kvorumctl-tool.ts";

// Node's deprecations are notices to developers, and no output of a command.
process.noDeprecation = true;
void runProcess(kvorumctl, {
  otherBytes:
    '; other bytes can stand in a transaction (txn), as "\\xfc", or come as a value from standard input; ' +
    "du, history and revert take them with --escaped",
}).then(exitWhenWritten);
