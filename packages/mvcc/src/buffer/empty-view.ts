import type { View } from "@kvorum/backends";

/** The view of an engine that has no commit yet. It needs no scan thread. */
export const emptyView: View = {
  async *scan() {},
  async close() {},
};
