import type { Rule } from "../context.ts";
import { testBuffers, testOrder, testReads } from "./commits.ts";
import { testAtomicity, testKilledDefragmentation, testKills } from "./crash/kills.ts";
import { testPowerLoss } from "./crash/power-loss.ts";
import { testCorruption, testMissingFile } from "./damage/corruption.ts";
import { testDefragmentation } from "./defragmentation.ts";
import { testDescriptors } from "./descriptors.ts";
import { testRename } from "./directory.ts";
import { testEventLoop } from "./event-loop.ts";
import { testFiles } from "./files.ts";
import { testFirstCommit, testNewStore } from "./first-use.ts";
import { testFullDisk } from "./full-disk.ts";
import { testFullDefragmentation } from "./full-disk-defragmentation.ts";
import { testLifecycle } from "./lifecycle.ts";
import { testMerges } from "./merges.ts";
import { testRandomOperations } from "./random-operations.ts";
import { testScans } from "./scans.ts";
import { testFailedSync } from "./trace/failed-sync.ts";
import { testFailedWrite } from "./trace/failed-write.ts";
import { testKilledMerges, testKilledOpen } from "./trace/kills.ts";
import { testDirectorySync, testSyncs } from "./trace/syncs.ts";
import { testViews } from "./views.ts";

/**
 * The rules that an engine must obey to implement the storage interface in port.ts. Simple rules
 * come first, so the first failure points closest to the bug.
 */
export const PORT_RULES: readonly Rule[] = [
  {
    id: "new-store",
    text: "a new store opens, is empty, and shares nothing with others",
    likelyCause:
      "the data's location does not depend on the directory, or get or scan invents records",
    isPrecondition: true,
    define: testNewStore,
  },
  {
    id: "first-commit",
    text: "a commit can be read",
    likelyCause: "get or scan does not look where write puts the record, or changes its bytes",
    isPrecondition: true,
    define: testFirstCommit,
  },
  {
    id: "reads",
    text: "reads return what was committed, for all keys and values",
    likelyCause:
      "a deletion is dropped, an empty value is taken as absent, keys are truncated or decoded " +
      "as text, or buckets share keys",
    define: testReads,
  },
  {
    id: "order",
    text: "operations and commits apply in order, and show all at once",
    likelyCause:
      "operations are sorted, grouped or run in parallel, or an index is updated in steps",
    define: testOrder,
  },
  {
    id: "buffers",
    text: "bytes that were passed or returned are not changed later",
    likelyCause: "a buffer is reused, or the caller's is kept without a copy",
    define: testBuffers,
  },
  {
    id: "scans",
    text: "scans are complete, in byte order and within their bounds",
    likelyCause: "keys are compared as signed bytes or as text, or a bound is off by one",
    define: testScans,
  },
  {
    id: "views",
    text: "a view shows one moment",
    likelyCause: "`view` reads the live store, or `scan` skips or repeats records during a write",
    define: testViews,
  },
  {
    id: "event-loop",
    text: "commits don't block the event loop",
    likelyCause: "a commit fails",
    define: testEventLoop,
  },
  {
    id: "reopen",
    text: "close ends the store, and a reopened one has every commit",
    likelyCause: "close drops buffered data, or recovery misreads deletions or empty values",
    define: testLifecycle,
  },
  {
    id: "defragment",
    text: "defragmentation changes no record",
    likelyCause: "compact skips or revives records, or leaves later writes in the old file",
    define: testDefragmentation,
  },
  {
    id: "rename",
    text: "a closed store's directory may be renamed, as a restore does",
    likelyCause: "the store records an absolute path, or finds its data by the directory's name",
    define: testRename,
  },
  {
    id: "model",
    text: "random operations agree with a model",
    likelyCause: "a rare sequence of puts, deletions, views and reopenings is mishandled",
    define: testRandomOperations,
  },
  {
    id: "merges",
    text: "the engine's own rotations and merges lose and revive nothing",
    likelyCause:
      "a merge drops deletions that older files need, prefers an older value or misses a write, " +
      "or files are read in the wrong order",
    define: testMerges,
  },
  {
    id: "descriptors",
    text: "no file descriptors leak",
    likelyCause: "the engine fails when it is used repeatedly",
    define: testDescriptors,
  },
  {
    id: "kill",
    text: "acknowledged commits survive kill -9",
    likelyCause:
      "write resolves while data is still in the process, or recovery mishandles a torn write",
    define: testKills,
  },
  {
    id: "atomicity",
    text: "a commit that is killed midway is kept whole or not at all",
    likelyCause: "a commit is split into several transactions, or recovery mishandles a torn write",
    define: testAtomicity,
  },
  {
    id: "defragment-kill",
    text: "a defragmentation that is killed midway loses nothing",
    likelyCause:
      "files are rewritten in place or removed too early, or a leftover file is used again",
    define: testKilledDefragmentation,
  },
  {
    id: "open-kill",
    text: "a kill during creation or recovery loses nothing, and the store opens",
    likelyCause:
      "open rewrites a file in place or removes it too early, or can't finish a half-made store",
    define: testKilledOpen,
  },
  {
    id: "merge-kill",
    text: "a kill while the engine rotates or merges its files loses nothing",
    likelyCause:
      "a file is rewritten in place or removed too early, or recovery misreads what is left",
    define: testKilledMerges,
  },
  {
    id: "syncs",
    text: "each commit, and each file that it needs, is synced in time",
    likelyCause: "the engine fails in a long series of commits",
    define: testSyncs,
  },
  {
    id: "failed-sync",
    text: "a commit whose sync fails is never acknowledged",
    likelyCause: "the engine fails in a series of commits, before any sync has failed",
    define: testFailedSync,
  },
  {
    id: "failed-write",
    text: "a write to a new file that fails once loses nothing",
    likelyCause: "the engine fails in a series of commits, before any write has failed",
    define: testFailedWrite,
  },
  {
    id: "durability",
    text: "acknowledged commits survive a power cut",
    likelyCause: "a sync is missing, skipped for some writes, not awaited, or on the wrong file",
    define: testPowerLoss,
  },
  {
    id: "directory-sync",
    text: "new and renamed files survive a power cut",
    likelyCause: "the engine fails in a long series of commits",
    define: testDirectorySync,
  },
  {
    id: "full-disk",
    text: "a full disk is reported, and loses nothing",
    likelyCause: "a write error or a short write is ignored, or part of the failed commit is kept",
    define: testFullDisk,
  },
  {
    id: "defragment-full",
    text: "a defragmentation on a full disk loses nothing",
    likelyCause:
      "compact ignores a write error or a short write, or gives up old files before their copy " +
      "is complete",
    define: testFullDefragmentation,
  },
  {
    id: "corruption",
    text: "a corrupt file never makes a member serve wrong data",
    likelyCause: "the engine fails on an intact store",
    define: testCorruption,
  },
  {
    id: "missing-file",
    text: "a missing file costs no more than what it held",
    likelyCause: "the engine fails on an intact store",
    define: testMissingFile,
  },
  {
    id: "file-copies",
    text: "the files that a follower gets are one intact moment",
    likelyCause: "copy links files that still change, or isWhole passes a corrupt file",
    define: testFiles,
  },
];
