import { runProcess } from "./cli/run-process.ts";
import { kvorumutl } from "./utl/kvorumutl-tool.ts";

void runProcess(kvorumutl, { interruptsOnAnySignal: true });
