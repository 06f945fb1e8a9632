import type { Bytes } from "../api/bytes.js";
import { keyText } from "../api/key-text.js";
import { fragmentOfPlace, type ScreenName } from "../place.js";

/** A key or prefix as a link to a view of it. */
export function KeyLink({
  name,
  screen = "keys",
}: {
  readonly name: Bytes;
  readonly screen?: ScreenName;
}) {
  return (
    <a class="key-name" href={fragmentOfPlace({ screen, key: name })}>
      {keyText(name)}
    </a>
  );
}
