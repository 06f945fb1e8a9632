import type { FastView, ScanBatch } from "@kvorum/backends";
import type { Clock } from "@kvorum/base";

/** Reports how long each batch of a view's scans was waited for. */
export function timedView(view: FastView, clock: Clock, onBatch: (ms: number) => void): FastView {
  // Not a generator, whose `return` would wait for a pending batch.
  const timed = (batches: AsyncIterator<ScanBatch>): AsyncIterator<ScanBatch> => ({
    async next() {
      const startMs = clock.nowMs();
      const result = await batches.next();
      if (!result.done) onBatch(clock.nowMs() - startMs);
      return result;
    },
    ...(batches.return && { return: batches.return.bind(batches) }),
  });
  return withScan(view, (bucket, range) => {
    const batches = view.scan(bucket, range);
    return { [Symbol.asyncIterator]: () => timed(batches[Symbol.asyncIterator]()) };
  });
}

/** The same view with another `scan`. */
export function withScan(view: FastView, scan: FastView["scan"]): FastView {
  const { pages, blocks, files } = view;
  return {
    scan,
    close: () => view.close(),
    ...(pages && { pages: pages.bind(view) }),
    ...(blocks && { blocks: blocks.bind(view) }),
    ...(files && { files: files.bind(view) }),
  };
}
