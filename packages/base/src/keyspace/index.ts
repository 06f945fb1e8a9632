// Work on whole prefixes without IO, shared by the server, kvorumctl and the browser.
export { type PrefixUsage, type Usage, UsageTally } from "./usage-tally.js";
