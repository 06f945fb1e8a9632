#!/bin/sh
":" /*
# To sh this is a script that starts Node, to Node a comment.
# Two flags of V8 stand at the end; `env -S` could give them, but BusyBox has none. A larger young
# generation is no faster. And old garbage is left until there are 128 MB: to collect it holds up all
# requests for 10 to 20 ms, and V8 would do it for each 24 MB of values, though these lie outside its heap.
# Node forgets at its start that SIGHUP was ignored, as nohup has it. sh knows: it sets no trap then.
trap hangup=ends HUP
kill -HUP $$
[ -n "$hangup" ] || export KVORUM_NOHUP=1
# One heap of the C library for all threads: with one for each, a third of a busy store's memory lay in
# their holes.
export MALLOC_ARENA_MAX="${MALLOC_ARENA_MAX:-1}"
# V8 compiles and collects in four threads, which on few cores crowd out the one that serves. With 0 Node
# takes one less than there are cores.
threads=
[ "$(nproc 2>/dev/null || echo 5)" -gt 4 ] || threads=--v8-pool-size=0
# In a container with less than 512 MiB Node's small young generation is kept, and the C library gives
# memory back as soon as it is free. That saves 30 to 60 MB, for a fifth more processor time in puts.
# `--expose-gc` is what src/process/bound-garbage.ts sets there: V8 would refuse code that it kept
# before under other flags.
for file in /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes; do
  { [ -r "$file" ] && read -r limit <"$file" && [ "$limit" -lt 536870912 ]; } 2>/dev/null || continue
  export MALLOC_MMAP_THRESHOLD_=131072 MALLOC_TRIM_THRESHOLD_=1048576
  exec node $threads --expose-gc "$0" "$@"
done
# The C library raises its bounds with the largest block that was ever freed, and hardly gives memory back
# then. Fixed ones save a quarter of what a busy member has.
export MALLOC_MMAP_THRESHOLD_="${MALLOC_MMAP_THRESHOLD_:-1048576}"
export MALLOC_TRIM_THRESHOLD_="${MALLOC_TRIM_THRESHOLD_:-16777216}"
exec node $threads --max-semi-space-size=8 --initial-old-space-size=128 "$0" "$@"
*/;
import { createRequire } from "node:module";
import { isAsNewAsBuild } from "../../../scripts/package/state.mjs";

const require = createRequire(import.meta.url);
// The package is one file in place of 400 modules. `require` reads each of those at once, where
// `import` goes through the thread pool four times for each. Node before 20.19 has it for CommonJS only.
if (isAsNewAsBuild()) require("../../../dist/bin/kvorum.cjs");
else if (process.features.require_module) require("../dist/main.js");
else await import("../dist/main.js");
