import type { TabStorage } from "../api/session.js";

/** That of the tab; where cookies are blocked, one that lasts until the page is loaded again. */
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
