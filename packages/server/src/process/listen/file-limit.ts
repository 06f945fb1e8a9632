import { openFilesLimit } from "../../shared/observe/process-metrics.js";

/**
 * How many file descriptors this process may have: what `ulimit -n` says, after Node has raised it
 * to the hard limit at its start. Infinity where the system sets none.
 */
export function readFileLimit(): number {
  return openFilesLimit() ?? readReport();
}

/** What systems without /proc say, in Node's report, which takes some 30 ms to make. */
function readReport(): number {
  const report = process.report?.getReport() as
    | { readonly userLimits?: { readonly open_files?: { readonly soft?: number | string } } }
    | undefined;
  // Without a limit it is "unlimited".
  const limit = Number(report?.userLimits?.open_files?.soft);
  return Number.isNaN(limit) ? Number.POSITIVE_INFINITY : limit;
}
