export type { Tool } from "./cli/program.ts";
export { kvorumctl } from "./ctl/kvorumctl-tool.ts";
export { kvorumutl } from "./utl/kvorumutl-tool.ts";
