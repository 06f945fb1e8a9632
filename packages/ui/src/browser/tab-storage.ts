import type { TabStorage } from "../api/session.ts";

/** The tab's session storage; if cookies are blocked, a substitute that lasts until a reload. */
export function tabStorage(): TabStorage {
  try {
    return window.sessionStorage;
  } catch {
    const items = new Map<string, string>();
    return {
      getItem: (name) => items.get(name) ?? null,
      setItem: (name, value) => void items.set(name, value),
      removeItem: (name) => void items.delete(name),
    };
  }
}
