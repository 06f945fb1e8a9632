import { expect, test, vi } from "vitest";
import type { View } from "../../port/port.ts";
import { VIEWS_MAX } from "../limits.ts";
import { yieldToEvents } from "../scan/scan-batch.ts";
import { Lifecycle } from "./lifecycle.ts";

/** Work that ends when the test says so. */
function pending(): { readonly done: Promise<void>; readonly end: () => void } {
  let end = (): void => {};
  const done = new Promise<void>((resolve) => {
    end = resolve;
  });
  return { done, end };
}

function viewOf(onClose: () => void): View {
  return { async *scan() {}, close: async () => onClose() };
}

test("closing waits for writes, and closes a view that is still being opened", async () => {
  const lifecycle = new Lifecycle("store");
  const [write, opening] = [pending(), pending()];
  const release = vi.fn(async () => expect(lifecycle.viewCount).toBe(0));
  void lifecycle.write(() => write.done);
  void lifecycle.openView((onClose) => opening.done.then(() => viewOf(onClose)));
  const closed = Promise.all([lifecycle.close(release), lifecycle.close(release)]);
  await yieldToEvents();
  expect(lifecycle.health.closed).toBe(false);
  write.end();
  await yieldToEvents();
  expect(lifecycle.health.closed).toBe(true);
  expect(release).not.toHaveBeenCalled();
  opening.end();
  await closed;
  expect(release).toHaveBeenCalledOnce();
});

test("the files are released even if a view fails to close", async () => {
  const lifecycle = new Lifecycle("store");
  await lifecycle.openView(async () =>
    viewOf(() => {
      throw new Error("stuck");
    }),
  );
  const release = vi.fn(async () => {});
  await expect(lifecycle.close(release)).rejects.toThrow("stuck");
  expect(release).toHaveBeenCalledOnce();
});

test("a view that can't be opened frees its slot", async () => {
  const lifecycle = new Lifecycle("store");
  for (let i = 0; i <= VIEWS_MAX; i++) {
    await expect(lifecycle.openView(() => Promise.reject(new Error("no")))).rejects.toThrow("no");
  }
  expect(lifecycle.viewCount).toBe(0);
});

test("a failed write fails all later calls with its error", async () => {
  const lifecycle = new Lifecycle("store");
  const full = Object.assign(new Error("full"), { code: "ENOSPC" });
  const failure = { code: "NO_SPACE", message: expect.stringContaining("store") };
  await expect(lifecycle.write(() => Promise.reject(full))).rejects.toMatchObject(failure);
  const work = vi.fn();
  await expect(lifecycle.write(work)).rejects.toMatchObject(failure);
  await expect(lifecycle.openView(work)).rejects.toMatchObject(failure);
  await expect(lifecycle.defragment(work)).rejects.toMatchObject(failure);
  expect(work).not.toHaveBeenCalled();
});

test("a requested defragmentation follows an automatic one, and no other comes between", async () => {
  const automatic = pending();
  const runs: string[] = [];
  const lifecycle: Lifecycle = new Lifecycle("store", {
    onDefragmented: () => {
      if (runs.length < 3)
        lifecycle.defragmentation.runInBackground(async () => void runs.push("again"));
    },
  });
  lifecycle.defragmentation.runInBackground(() =>
    automatic.done.then(() => void runs.push("automatic")),
  );
  const requested = lifecycle.defragment(async () => void runs.push("requested"));
  expect(lifecycle.defragmentation.isRequestWaiting).toBe(true);
  automatic.end();
  await requested;
  expect(runs).toEqual(["automatic", "requested", "again"]);
});
