import type { Bytes } from "../api/bytes.js";
import { keyText } from "../api/key-text.js";
import { fragmentOfPlace, type PageName } from "../place.js";

/** A key or prefix as a link to a view of it. */
export function KeyLink({
  name,
  page = "keys",
}: {
  readonly name: Bytes;
  readonly page?: PageName;
}) {
  return (
    <a class="key-name" href={fragmentOfPlace({ page, key: name })}>
      {keyText(name)}
    </a>
  );
}
