import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { type HttpHandler, isOfOtherSite, namesThisMachine, SAFE_HEADERS } from "@kvorum/server/ui";
import type { ConsoleKeys } from "./console-keys.ts";

/** The same limit as a member's: a browser sends the cookies of all ports of the host. */
const HEAD_BYTES_MAX = 64 * 1024;

const HOST = "127.0.0.1";
/** Longest body of the request that carries a key. */
const KEY_BODY_BYTES_MAX = 1_024;
const UNAUTHENTICATED = 16;

export interface ConsoleServerOptions {
  readonly keys: ConsoleKeys;
  /** 0: any that is free. */
  readonly port: number;
  /** Serves the JSON API under /v3/. */
  readonly gateway: HttpHandler;
  /** Serves the web console under /ui/. */
  readonly ui: HttpHandler;
  /** A key was exchanged. */
  readonly onEntered: (key: string) => void;
}

/**
 * Serves the same addresses as a member, below a folder and on loopback alone, to browsers that have
 * exchanged a key:
 *
 * ```
 * /FOLDER/#KEY -> entry document -> POST enter -> cookie -> /FOLDER/ui/, /FOLDER/v3/
 * ```
 */
export class ConsoleServer {
  readonly #options: ConsoleServerOptions;
  readonly #server: Server;

  private constructor(options: ConsoleServerOptions) {
    this.#options = options;
    this.#server = createServer({ maxHeaderSize: HEAD_BYTES_MAX }, (request, response) =>
      this.#serve(request, response),
    );
  }

  /** @throws the system's error when the port is taken */
  static async open(options: ConsoleServerOptions): Promise<ConsoleServer> {
    const opened = new ConsoleServer(options);
    await new Promise<void>((resolve, reject) => {
      opened.#server.once("error", reject);
      opened.#server.listen(options.port, HOST, resolve);
    });
    return opened;
  }

  /** An address that opens the console once. */
  addressWith(key: string): string {
    const { port } = this.#server.address() as AddressInfo;
    return `http://${HOST}:${port}/${this.#options.keys.folder}/#${key}`;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    const { keys, gateway, ui } = this.#options;
    // Any port is allowed, for tunnels, but no host name that a web site could own.
    if (!namesThisMachine(request.headers.host ?? "") || isOfOtherSite(request)) {
      refuse(response, 403, "only this machine's browser may use this web console");
      return;
    }
    const start = `/${keys.folder}`;
    const url = request.url ?? "";
    if (!url.startsWith(`${start}/`)) {
      refuse(response, 404, "not found");
      return;
    }
    request.url = url.slice(start.length);
    if (this.#serveEntry(request, response)) return;
    if (!keys.isSession(request.headers.cookie)) {
      refuse(response, 401, NO_COOKIE);
    } else if (request.url.startsWith("/v3/")) gateway(request, response);
    else if (`${request.url}/`.startsWith("/ui/")) ui(request, response);
    else refuse(response, 404, "not found");
  }

  /** @returns whether the request was for the entry endpoints, which need no cookie */
  #serveEntry(request: IncomingMessage, response: ServerResponse): boolean {
    if (request.method === "GET" && request.url === "/") {
      send(response, "text/html; charset=utf-8", ENTRY_HTML);
    } else if (request.method === "GET" && request.url === "/enter.js") {
      send(response, "text/javascript; charset=utf-8", ENTRY_SCRIPT);
    } else if (request.method === "POST" && request.url === "/enter") {
      void this.#enter(request, response);
    } else return false;
    return true;
  }

  async #enter(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const length = Number(request.headers["content-length"] ?? Number.POSITIVE_INFINITY);
    const key = length <= KEY_BODY_BYTES_MAX ? keyIn(await text(request).catch(() => "")) : "";
    const cookie = this.#options.keys.exchange(key);
    if (cookie === undefined) {
      refuse(response, 403, "this key was used already");
      return;
    }
    response.writeHead(204, { ...SAFE_HEADERS, "Set-Cookie": cookie, "Cache-Control": "no-store" });
    response.end();
    this.#options.onEntered(key);
  }
}

function keyIn(body: string): string {
  return /^\{"key":"([\w-]+)"\}$/.exec(body)?.[1] ?? "";
}

function send(response: ServerResponse, contentType: string, body: string): void {
  response.writeHead(200, {
    ...SAFE_HEADERS,
    "Content-Type": contentType,
    "Content-Length": Buffer.byteLength(body),
    "Cache-Control": "no-store",
  });
  response.end(body);
}

/** In the form of the API in JSON, which the console reads. */
function refuse(response: ServerResponse, status: number, message: string): void {
  const code = status === 401 ? UNAUTHENTICATED : 7;
  const body = JSON.stringify({ code, message });
  response.writeHead(status, { ...SAFE_HEADERS, "Content-Type": "application/json" });
  response.end(body);
}

/**
 * The entry document of the web console. The key follows the "#" in the address, so browsers don't
 * send it. The script exchanges it for a cookie and redirects to the console, which also keeps the
 * key out of the browser's history.
 */
const ENTRY_HTML = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Kvorum</title>
<link rel="icon" href="data:,">
<p id="message">Opening the web console. This needs JavaScript.</p>
<script src="enter.js"></script>
</html>
`;

const ENTRY_SCRIPT = `const key = location.hash.slice(1);
history.replaceState(null, "", location.pathname);
const enter = async () => {
  if (key === "") return true;
  const body = JSON.stringify({ key });
  const headers = { "Content-Type": "application/json" };
  return (await fetch("enter", { method: "POST", headers, body })).ok;
};
enter().then(
  (mayEnter) => {
    if (mayEnter) location.replace("ui/");
    else show("This address was used already: take the newest that kvorumctl ui has printed.");
  },
  () => show("kvorumctl ui does not answer: start it again."),
);
function show(text) {
  document.getElementById("message").textContent = text;
}
`;

/** The message for anyone without a session, shown in a browser or as the console's own refusal. */
const NO_COOKIE =
  "this browser has no cookie for the web console, or an old one: open the newest address that " +
  "kvorumctl ui has printed, or start it again";
