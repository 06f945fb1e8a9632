/** Converting a stopped member's store to another engine, for the server and for kvorumutl. */
export {
  type ConversionPlan,
  type ConversionReport,
  type ConvertOptions,
  convertDataDir,
} from "./convert-data-dir.js";
export { type ConversionStatus, describeStatus } from "./progress.js";
