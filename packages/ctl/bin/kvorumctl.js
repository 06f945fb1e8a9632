#!/bin/sh
":" /*
# To sh this is a script, to Node a comment: packages/server/bin/kvorum.js says why.
trap hangup=ends HUP
kill -HUP $$
[ -n "$hangup" ] || export KVORUM_NOHUP=1
exec node "$0" "$@"
*/;
import { disownStamp, isBundled } from "../../../scripts/package/state.mjs";

if (!isBundled()) disownStamp();
await import(isBundled() ? "../../../dist/bin/kvorumctl.cjs" : "../src/kvorumctl.ts");
