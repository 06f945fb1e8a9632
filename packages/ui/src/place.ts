import { type Signal, signal } from "@preact/signals";
import type { Bytes } from "./api/bytes.js";
import { bytesOfKeyText, keyText } from "./api/key-text.js";

export const PAGES = [
  "keys",
  "live",
  "usage",
  "traffic",
  "leases",
  "revert",
  "cluster",
  "users",
] as const;
export type PageName = (typeof PAGES)[number];

/** The web console's route. It is kept in the URL's fragment, which no request carries. */
export interface Place {
  readonly page: PageName;
  /** The key that is chosen, the prefix that the view is about, or a lease's id in hex. */
  readonly key: Bytes | undefined;
}

export function placeOfFragment(fragment: string): Place {
  const [name, ...rest] = fragment.replace(/^#?\/?/, "").split("/");
  const page = PAGES.find((known) => known === name) ?? "keys";
  const text = decoded(rest.join("/"));
  return { page, key: text === "" ? undefined : bytesOfKeyText(text) };
}

export function fragmentOfPlace({ page, key }: Place): string {
  return `#/${page}${key === undefined ? "" : `/${encodeURIComponent(keyText(key))}`}`;
}

/** Tracks the URL, so that the browser's back and forward buttons work. */
export function followPlace(window: Window): Signal<Place> {
  const place = signal(placeOfFragment(window.location.hash));
  window.addEventListener("hashchange", () => {
    place.value = placeOfFragment(window.location.hash);
  });
  return place;
}

/** Text that can't be decoded, as in a truncated URL, is used as it is. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
