#!/bin/sh
":" /*
# This block is a shell script, and a comment for Node. packages/server/bin/kvorum.js explains it.
trap hangup=ends HUP
kill -HUP $$
[ -n "$hangup" ] || export KVORUM_NOHUP=1
exec node "$0" "$@"
*/;
import { disownStamp, isBundled } from "../../../scripts/package/state.mjs";

if (!isBundled()) disownStamp();
await import(isBundled() ? "../../../dist/bin/kvorumctl.cjs" : "../src/kvorumctl.ts");
