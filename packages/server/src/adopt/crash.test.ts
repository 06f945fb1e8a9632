import type { CrashMode, FileSystem, MemoryFileSystem } from "@kvorum/base";
import { describe, expect, test } from "vitest";
import { hasEtcdDatabase } from "../storage/foreign-data.js";
import { DATABASE, etcdDirectory, PATHS } from "./testing/etcd-directory.js";
import {
  adopt,
  adopted,
  etcdFinds,
  goBack,
  kvorumFinds,
  ownFiles,
  withReceived,
} from "./testing/starts.js";

async function withoutLinks(): Promise<MemoryFileSystem> {
  const link = () => Promise.reject(Object.assign(new Error("EPERM"), { code: "EPERM" }));
  return Object.assign(await etcdDirectory(), { link });
}

/** Calls `before` ahead of each operation that changes the file system. */
function watched(fs: FileSystem, before: () => void): FileSystem {
  const changes = /^(open|writeFile|makeDirectory|rename|link|remove|syncDirectory)$/;
  return new Proxy(fs, {
    get(_, name: keyof FileSystem) {
      const method = fs[name] as ((...args: unknown[]) => unknown) | undefined;
      if (typeof method !== "function") return method;
      return async (...args: unknown[]) => {
        if (changes.test(name)) before();
        return method.apply(fs, args);
      };
    },
  });
}

describe.each([
  ["an adoption", etcdDirectory, adopt],
  ["an adoption of a leader's snapshot", withReceived, adopt],
  ["an adoption without hard links", withoutLinks, adopt],
  ["the way back", adopted, goBack],
] as const)("either server finds all data after %s", (_, make, run) => {
  test.each<CrashMode | "ENOSPC">(["keep", "drop", "tear", "ENOSPC"])(
    "is cut off (%s) at any step",
    async (fault) => {
      const whole = await etcdFinds(await make());
      const owners = new Set<boolean>();
      for (let step = 0, isCut = true; isCut; step++) {
        for (const finds of [kvorumFinds, etcdFinds]) {
          let fs = await make();
          let steps = 0;
          const cut = (): void => {
            if (steps++ !== step) return;
            if (fault === "ENOSPC") throw Object.assign(new Error(fault), { code: fault });
            fs = fs.crash(fault);
          };
          await Promise.allSettled([run(watched(fs, cut))]);
          isCut = steps > step;
          // etcd would make an empty database where there is none.
          if (make !== withoutLinks) expect(await fs.stat(DATABASE), `step ${step}`).toBeDefined();
          owners.add(await hasEtcdDatabase(fs, PATHS));
          expect(await finds(fs), `step ${step}, ${finds.name}`).toEqual(whole);
          // A power loss must not undo what that start has done.
          fs = fs.crash("drop");
          expect(await finds(fs), `step ${step}, ${finds.name} again`).toEqual(whole);
          expect(await ownFiles(fs), `step ${step}`).toHaveLength(finds === etcdFinds ? 0 : 2);
        }
      }
      expect(owners.size).toBe(2);
    },
  );
});
