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
# Whether this cgroup or an ancestor allows less than 512 MiB, as in base/src/node/memory-limit.ts.
is_memory_scarce() {
  [ -r /proc/self/cgroup ] || return 1
  while IFS=: read -r _ controllers cgroup; do
    case ",$controllers," in
      ,,) mount=/sys/fs/cgroup ;;
      *,memory,*) mount=/sys/fs/cgroup/memory ;;
      *) continue ;;
    esac
    while :; do
      for file in memory.max memory.high memory.limit_in_bytes; do
        file=$mount$cgroup/$file
        [ -r "$file" ] && read -r limit <"$file" && [ "$limit" -lt 536870912 ] && return 0
      done
      [ "$cgroup" != "${cgroup%/*}" ] || break
      cgroup=${cgroup%/*}
    done
  done </proc/self/cgroup
  return 1
}
# Below that limit the young generation is small, and the C library gives memory back as soon as it is
# free. That saves 30 to 60 MB, for a fifth more CPU time in puts. Node picks this size by itself, but
# only if the limit is its own cgroup's.
# `--expose-gc` is what src/process/bound-garbage.ts sets there: V8 would refuse code that it kept
# before under other flags.
if is_memory_scarce 2>/dev/null; then
  export MALLOC_MMAP_THRESHOLD_=131072 MALLOC_TRIM_THRESHOLD_=1048576
  exec node $threads --max-semi-space-size=1 --expose-gc "$0" "$@"
fi
# The C library raises its bounds with the largest block that was ever freed, and hardly gives memory back
# then. Fixed ones save a quarter of what a busy member has.
export MALLOC_MMAP_THRESHOLD_="${MALLOC_MMAP_THRESHOLD_:-1048576}"
export MALLOC_TRIM_THRESHOLD_="${MALLOC_TRIM_THRESHOLD_:-16777216}"
exec node $threads --max-semi-space-size=8 --initial-old-space-size=128 "$0" "$@"
*/;
import { createRequire } from "node:module";
import { disownStamp, isBundled } from "../../../scripts/package/state.mjs";

const require = createRequire(import.meta.url);
if (!isBundled()) disownStamp();
// `require` reads a module at once, where `import` goes through the thread pool four times.
require(isBundled() ? "../../../dist/bin/kvorum.cjs" : "../src/main.ts");
