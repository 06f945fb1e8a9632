import type { Bytes } from "../api/bytes.ts";
import { keyText } from "../api/key-text.ts";
import { fragmentOfPlace, type ScreenName } from "../place.ts";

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
