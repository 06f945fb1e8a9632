// vitest's configuration has a timeout for `expect.poll`, but none for these two.
import { vi } from "vitest";
import { DEADLINE_MS } from "./deadline.ts";

type Options = Parameters<typeof vi.waitFor>[1];

function withDeadline(options: Options): Options {
  return typeof options === "number" ? options : { timeout: DEADLINE_MS, ...options };
}

const { waitFor, waitUntil } = vi;
vi.waitFor = (callback, options) => waitFor(callback, withDeadline(options));
vi.waitUntil = (callback, options) => waitUntil(callback, withDeadline(options));
