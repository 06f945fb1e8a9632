// `npm run check-engine -- ENGINE`: installs and builds where needed, then runs that verb.
import { librariesFor, setup } from "./setup.mjs";

await setup(librariesFor(process.argv.slice(2)));
// In this process, so that signals and the exit code are the command's own.
process.argv.splice(2, 0, "check-engine");
await import("../packages/ctl/bin/kvorumutl.js");
