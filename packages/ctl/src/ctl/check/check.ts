import type { Group } from "../../cli/verb.js";
import type { CtlContext } from "../context.js";
import { checkDatascale } from "./check-datascale.js";
import { checkPerf } from "./check-perf.js";

export const check: Group<CtlContext> = {
  name: "check",
  summary: "commands for checking properties of the etcd cluster",
  verbs: [checkPerf, checkDatascale],
};
