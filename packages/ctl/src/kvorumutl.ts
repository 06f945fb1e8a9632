import { runProcess } from "./cli/run-process.js";
import { kvorumutl } from "./utl/kvorumutl-tool.js";

void runProcess(kvorumutl, { interruptsOnAnySignal: true });
