import { testBuffers, testOrder, testReads } from "./commits.js";
import type { Rule } from "./context.js";
import { testCorruption } from "./corruption.js";
import { testAtomicity, testKilledDefragmentation, testKills } from "./crash/kills.js";
import { testDirectorySync, testPowerLoss } from "./crash/power-loss.js";
import { testDefragmentation } from "./defragmentation.js";
import { testRename } from "./directory.js";
import { testEventLoop } from "./event-loop.js";
import { testFiles } from "./files.js";
import { testFirstCommit, testNewStore } from "./first-use.js";
import { testFullDisk } from "./full-disk.js";
import { testLifecycle } from "./lifecycle.js";
import { testRandomOperations } from "./random-operations.js";
import { testScans } from "./scans.js";
import { testViews } from "./views.js";

/** The rules of port.ts. Simple ones come first, so the first failure is the nearest to its cause. */
export const PORT_RULES: readonly Rule[] = [
  {
    id: "new-store",
    text: "a new store opens, is empty, and shares nothing with others",
    likelyCause:
      "open or write fails (with `module`, open is called twice, so it can't lock), or the data's location " +
      "does not depend on the directory",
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
    likelyCause: "the view reads the live store; without `view`, defineEngine makes a correct one",
    define: testViews,
  },
  {
    id: "event-loop",
    text: "commits don't block the event loop",
    likelyCause: "write is synchronous, and `module` is not set",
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
    text: "defragmentation reclaims space and changes no record",
    likelyCause:
      "compact is missing, skips or revives records, or leaves later writes in the old file",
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
    id: "durability",
    text: "acknowledged commits survive a power cut",
    likelyCause: "a sync is missing, skipped for some writes, not awaited, or on the wrong file",
    define: testPowerLoss,
  },
  {
    id: "directory-sync",
    text: "new and renamed files survive a power cut",
    likelyCause: "the directory is not synced",
    define: testDirectorySync,
  },
  {
    id: "full-disk",
    text: "a full disk is reported, and loses nothing",
    likelyCause: "a write error or a short write is ignored, or part of the failed commit is kept",
    define: testFullDisk,
  },
  {
    id: "corruption",
    text: "corrupt files are reported, never read as data",
    likelyCause:
      "recovery takes corruption for the end of the log, or keys and lengths have no checksum",
    define: testCorruption,
  },
  {
    id: "file-copies",
    text: "the files that a follower gets are one intact moment",
    likelyCause: "copy links files that still change, or isWhole passes a corrupt file",
    define: testFiles,
  },
];
