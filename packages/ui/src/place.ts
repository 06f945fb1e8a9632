import { type Signal, signal } from "@preact/signals";
import type { Bytes } from "./api/bytes.ts";
import { bytesOfKeyText, keyText } from "./api/key-text.ts";
import type { Session } from "./api/session.ts";

export const SCREENS = [
  "keys",
  "live",
  "usage",
  "traffic",
  "leases",
  "revert",
  "cluster",
  "users",
] as const;
export type ScreenName = (typeof SCREENS)[number];

/** The web console's route. It is kept in the URL's fragment, which no request carries. */
export interface Place {
  readonly screen: ScreenName;
  /** The key that is chosen, the prefix that the view is about, or a lease's id in hex. */
  readonly key: Bytes | undefined;
}

export function placeOfFragment(fragment: string): Place {
  const [name, ...rest] = fragment.replace(/^#?\/?/, "").split("/");
  const screen = SCREENS.find((known) => known === name) ?? "keys";
  const text = decoded(rest.join("/"));
  return { screen, key: text === "" ? undefined : bytesOfKeyText(text) };
}

export function fragmentOfPlace({ screen, key }: Place): string {
  return `#/${screen}${key === undefined ? "" : `/${encodeURIComponent(keyText(key))}`}`;
}

/**
 * Tracks the URL until the session ends, so that the browser's back and forward buttons work. A
 * script can't delete entries of the tab's history. So each entry records its user, and loses its
 * key when anybody else gets to it.
 */
export function followPlace(
  window: Window,
  { user, ended }: Pick<Session, "user" | "ended">,
): Signal<Place> {
  const { history, location } = window;
  const enter = (): Place => {
    const found = placeOfFragment(location.hash);
    const owner = (history.state as { readonly user?: string } | null)?.user;
    const isForeign = owner !== undefined && owner !== user;
    const place = isForeign ? { ...found, key: undefined } : found;
    history.replaceState({ user }, "", isForeign ? fragmentOfPlace(place) : undefined);
    return place;
  };
  const place = signal(enter());
  const follow = () => {
    place.value = enter();
  };
  window.addEventListener("hashchange", follow, { signal: ended });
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
