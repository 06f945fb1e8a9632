import type { FileSystem } from "@kvorum/base";

/** Calls `before` ahead of each operation that changes the file system. */
export function watched(fs: FileSystem, before: (operation: string) => void): FileSystem {
  const changes = ["open", "writeFile", "makeDirectory", "rename", "remove", "syncDirectory"];
  return new Proxy(fs, {
    get(_, name: keyof FileSystem) {
      const method = fs[name] as ((...args: unknown[]) => unknown) | undefined;
      if (typeof method !== "function") return method;
      if (!changes.includes(name)) return method.bind(fs);
      return async (...args: unknown[]) => {
        before(name);
        return method.apply(fs, args);
      };
    },
  });
}
