import { randomBytes } from "node:crypto";

const SECRET_BYTES = 32;
const FOLDER_BYTES = 8;
const COOKIE = "kvorum-ui";

/**
 * Decides who may use the web console. The key in an address can be exchanged once for a session,
 * which is kept only in the browser's cookie.
 *
 * Browsers send a cookie to every port of a host, including servers run by the machine's other
 * users. So the console is served under an unguessable folder, and the cookie is limited to that
 * folder.
 */
export class ConsoleKeys {
  /** The first part of every path. */
  readonly folder = randomBytes(FOLDER_BYTES).toString("hex");
  readonly #unused = new Set<string>();
  readonly #sessions = new Set<string>();

  createKey(): string {
    const key = randomBytes(SECRET_BYTES).toString("base64url");
    this.#unused.add(key);
    return key;
  }

  /** The header that begins a session, or undefined for a key that was used or never given. */
  exchange(key: string): string | undefined {
    if (!this.#unused.delete(key)) return undefined;
    const session = randomBytes(SECRET_BYTES).toString("base64url");
    this.#sessions.add(session);
    return `${COOKIE}=${session}; Path=/${this.folder}/; HttpOnly; SameSite=Strict`;
  }

  /** @param cookies the header `Cookie` */
  isSession(cookies: string | undefined): boolean {
    return (cookies ?? "").split("; ").some((cookie) => {
      const [name, value = ""] = cookie.split("=", 2);
      return name === COOKIE && this.#sessions.has(value);
    });
  }
}
