import { request } from "node:http";

export interface V2Request {
  readonly method: string;
  /** With query and escapes. */
  readonly path: string;
  /** A form. */
  readonly body?: string;
}

export interface V2Response {
  readonly status: number;
  /** X-Etcd-Index; NaN: it has none. */
  readonly index: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly body: string;
}

const RESPONSE_MAX_MS = 60_000;

/**
 * Resolves with the whole response: of a watch, once its event has come.
 * @param onHeaders is called earlier, when a watch has begun
 */
export function askV2(
  endpoint: string,
  asked: V2Request,
  onHeaders = () => {},
): Promise<V2Response> {
  const [host, port] = endpoint.split(":");
  const { method, path, body = "" } = asked;
  const form = { "Content-Type": "application/x-www-form-urlencoded" };
  const headers = { ...(body === "" ? {} : form), "Content-Length": Buffer.byteLength(body) };
  return new Promise((resolve, reject) => {
    const sent = request({ host, port, path, method, headers }, (response) => {
      onHeaders();
      let text = "";
      response.setEncoding("utf8").on("data", (part: string) => {
        text += part;
      });
      response.on("end", () => {
        const { statusCode: status = 0, headers } = response;
        const index = Number(headers["x-etcd-index"] ?? Number.NaN);
        resolve({ status, index, headers, body: text });
      });
    });
    const describe = () => new Error(`no response for ${method} ${path} ${body}`);
    sent.setTimeout(RESPONSE_MAX_MS, () => sent.destroy(describe()));
    sent.on("error", reject).end(body);
  });
}

/**
 * What must be equal: all but the times, and the order of nodes where nobody asked for one, which
 * etcd leaves to chance.
 */
export function comparableV2({ status, index, headers, body }: V2Response, path = ""): unknown {
  const isSorted = /sorted=(1|true)/.test(path);
  const isJson = String(headers["content-type"]).startsWith("application/json");
  const names = ["content-type", "allow", "location"];
  return {
    status,
    index,
    headers: names.map((name) => headers[name]),
    hasRaftIndex: headers["x-raft-index"] !== undefined,
    // As text, so that the order of the fields counts.
    body: isJson && body !== "" ? JSON.stringify(plain(JSON.parse(body), isSorted)) : body,
  };
}

function plain(value: unknown, isSorted: boolean): unknown {
  if (Array.isArray(value)) {
    const items = value.map((item) => plain(item, isSorted));
    return isSorted ? items : items.sort((left, right) => (keyOf(left) < keyOf(right) ? -1 : 1));
  }
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, member]) => [
      name,
      name === "expiration" || name === "ttl" ? "a time" : plain(member, isSorted),
    ]),
  );
}

function keyOf(node: unknown): string {
  return (node as { readonly key: string }).key;
}
