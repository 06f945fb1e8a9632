import type { FastView } from "@kvorum/backends";
import { verifiedScan } from "@kvorum/backends/digest";
import { withScan } from "../buffer/timed-view.js";
import { lossError } from "../error.js";

/**
 * A view for an export or a hash: it leaves the store's digest out, and compares each bucket that
 * is scanned whole with it. So a damaged store is not passed on to get a fresh digest elsewhere.
 * A scan thread does the same on its own for `pages` and `blocks`. Files include the digest.
 * @throws (while iterating) MvccError "LOST"; BackendError "CORRUPT" from a scan thread
 */
export function verifiedView(view: FastView): FastView {
  return withScan(view, verifiedScan(view, lossError));
}
