#!/bin/sh
":" /*
# This block is a shell script that starts Node with V8's flags, and Node reads it as a comment.
# `env -S` could pass the flags too, but BusyBox lacks it.
#
# Node resets SIGHUP at its start, so it can't tell that it runs under nohup. The shell can, since it
# sets no trap for an ignored signal.
trap hangup=ends HUP
kill -HUP $$
[ -n "$hangup" ] || export KVORUM_NOHUP=1
# All threads share one malloc arena. With one for each, a third of a busy member's memory was lost to
# fragmentation.
export MALLOC_ARENA_MAX="${MALLOC_ARENA_MAX:-1}"
# The CRC library brings mimalloc, which would take a huge page of 2 MiB.
export MIMALLOC_ALLOW_THP="${MIMALLOC_ALLOW_THP:-0}"
# V8's four background threads compete with the event loop on a machine with few cores. With 0, Node
# starts one thread fewer than there are cores.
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
# Below that limit the young generation is small, and malloc returns free memory to the system at once.
# That saves 30 to 60 MB, and costs a fifth more CPU time for puts. Node picks this size by itself only
# if the limit is on its own cgroup.
# src/process/executable/bound-garbage.ts needs `--expose-gc` there. Setting it later would invalidate
# the code cache.
if is_memory_scarce 2>/dev/null; then
  export MALLOC_MMAP_THRESHOLD_=131072 MALLOC_TRIM_THRESHOLD_=1048576
  exec node $threads --max-semi-space-size=1 --expose-gc "$0" "$@"
fi
# By default malloc raises these thresholds to the largest block that was ever freed, and then rarely
# returns memory to the system. Fixed thresholds save a quarter of a busy member's memory.
export MALLOC_MMAP_THRESHOLD_="${MALLOC_MMAP_THRESHOLD_:-1048576}"
export MALLOC_TRIM_THRESHOLD_="${MALLOC_TRIM_THRESHOLD_:-16777216}"
# A larger young generation is no faster. The old generation is not collected below 128 MB: each
# collection pauses all requests for 10 to 20 ms, and V8 would start one for every 24 MB of values,
# although these are outside its heap.
exec node $threads --max-semi-space-size=8 --initial-old-space-size=128 "$0" "$@"
*/;
import { createRequire } from "node:module";
import { disownStamp, isBundled } from "../../../scripts/package/state.mjs";

const require = createRequire(import.meta.url);
if (!isBundled()) disownStamp();
// `require` reads a module at once, where `import` goes through the thread pool four times.
require(isBundled() ? "../../../dist/bin/kvorum.cjs" : "../src/main.ts");
