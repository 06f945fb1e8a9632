import type { Form } from "./form.ts";
import { v2Limits } from "./limits.ts";
import { V2Error } from "./v2-error.ts";

/** A request to /v2/keys. */
export interface KeyRequest {
  readonly method: string;
  /** "/a/b"; of the root it is empty. */
  readonly path: string;
  readonly value: string;
  readonly dir: boolean;
  readonly recursive: boolean;
  readonly sorted: boolean;
  readonly quorum: boolean;
  readonly wait: boolean;
  readonly stream: boolean;
  /** 0: from now on. */
  readonly waitIndex: number;
  /** Empty: any. */
  readonly prevValue: string;
  /** 0: any. */
  readonly prevIndex: bigint;
  readonly prevExist: boolean | undefined;
  /** Only the time to live changes, and watches don't see it. */
  readonly refresh: boolean;
  readonly noValueOnSuccess: boolean;
  /** Since the epoch; undefined: never. */
  readonly expirationMs: number | undefined;
}

const BOOLEANS: Readonly<Record<string, boolean>> = {
  "1": true,
  t: true,
  T: true,
  true: true,
  TRUE: true,
  True: true,
  "0": false,
  f: false,
  F: false,
  false: false,
  FALSE: false,
  False: false,
};

/**
 * Reads the fields in etcd's order, so that both report the same field when several are invalid.
 * @throws V2Error
 */
export function readKeyRequest(
  { method, path }: Pick<KeyRequest, "method" | "path">,
  form: Form,
  nowMs: number,
): KeyRequest {
  const prevIndex = readIndex(form, "prevIndex");
  const waitIndex = Number(readIndex(form, "waitIndex"));
  const recursive = readFlag(form, "recursive");
  const sorted = readFlag(form, "sorted");
  const wait = readFlag(form, "wait");
  const dir = readFlag(form, "dir");
  const quorum = readFlag(form, "quorum");
  const stream = readFlag(form, "stream");
  if (wait && method !== "GET") {
    throw new V2Error(209, '"wait" can only be used with GET requests');
  }
  if (
    (method === "PUT" || method === "POST") &&
    path.split("/").length - 1 > v2Limits.pathNamesMax
  ) {
    throw new V2Error(209, `a key has at most ${v2Limits.pathNamesMax} names between slashes`);
  }
  const prevValue = form.text("prevValue");
  if (form.has("prevValue") && prevValue === "") {
    throw new V2Error(201, '"prevValue" cannot be empty');
  }
  const noValueOnSuccess = readFlag(form, "noValueOnSuccess");
  const expirationMs = readExpiration(form, nowMs);
  const prevExist = form.has("prevExist") ? readFlag(form, "prevExist", "prevExist") : undefined;
  return {
    method,
    path,
    value: form.text("value"),
    dir,
    recursive,
    sorted,
    quorum,
    wait,
    stream,
    waitIndex,
    prevValue,
    prevIndex,
    prevExist,
    noValueOnSuccess,
    expirationMs,
    refresh: readRefresh(form),
  };
}

function readRefresh(form: Form): boolean {
  if (!readFlag(form, "refresh", "refresh")) return false;
  if (form.text("value") !== "") throw new V2Error(211, "A value was provided on a refresh");
  if (form.text("ttl") === "") throw new V2Error(212, "No TTL value set");
  return true;
}

function readFlag(form: Form, name: string, shown = `"${name}"`): boolean {
  if (!form.has(name)) return false;
  const text = form.text(name);
  const value = Object.hasOwn(BOOLEANS, text) ? BOOLEANS[text] : undefined;
  if (value === undefined) throw new V2Error(209, `invalid value for ${shown}`);
  return value;
}

function readIndex(form: Form, name: string): bigint {
  const index = form.has(name) ? readUint64(form.text(name)) : 0n;
  if (index === undefined) throw new V2Error(203, `invalid value for "${name}"`);
  return index;
}

/** Beyond 292 years the time overflows, as it does in etcd. */
function readExpiration(form: Form, nowMs: number): number | undefined {
  const text = form.text("ttl");
  if (text === "") return undefined;
  const seconds = readUint64(text);
  if (seconds === undefined) throw new V2Error(202, 'invalid value for "ttl"');
  const nanoseconds = BigInt(nowMs) * 1_000_000n + seconds * 1_000_000_000n;
  return Number(BigInt.asIntN(64, nanoseconds) / 1_000_000n);
}

function readUint64(text: string): bigint | undefined {
  // Millions of digits would take BigInt seconds.
  const digits = /^0*([0-9]{1,20})$/.exec(text)?.[1];
  const value = digits === undefined ? undefined : BigInt(digits);
  return value === undefined || value > 0xffff_ffff_ffff_ffffn ? undefined : value;
}
