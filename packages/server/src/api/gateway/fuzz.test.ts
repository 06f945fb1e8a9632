import { EventEmitter } from "node:events";
import { setImmediate } from "node:timers/promises";
import {
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  type JsonMethod,
  JsonMethods,
  jsonToMessage,
  WireError,
} from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { FUZZ_TIMEOUT_MS, fuzz, type Mutator, varint } from "@kvorum/base/testing";
import { type Method, type MethodTable, Status } from "@kvorum/grpc";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { HttpRequest, HttpResponse } from "../../shared/http/handler.ts";
import { JsonGateway } from "./json-gateway.ts";
import { createRoutes } from "./routes.ts";

const ANY_JSON = await fc.sample(fc.json({ maxDepth: 2 }), { seed: 1, numRuns: 1_000 });

type Description = JsonMethod["input"];

const schema = new JsonMethods();
const TXN = "/etcdserverpb.KV/Txn";

/** The hand-written decoders that get these requests next. */
const DECODERS: Readonly<Record<string, (message: Buffer) => unknown>> = {
  "/etcdserverpb.KV/Range": decodeRangeRequest,
  "/etcdserverpb.KV/Put": decodePutRequest,
  "/etcdserverpb.KV/DeleteRange": decodeDeleteRangeRequest,
  [TXN]: decodeTxnRequest,
};

/** Belongs to the input that is being tried. */
let current: Mutator;

/** Has every method, and responds with a message that may be malformed, as a relayed one may be. */
const methods = {
  get(path: string): Method {
    const method = schema.method(path);
    if (!method.takesStream && !method.givesStream) {
      return {
        kind: "unary",
        handle(call, message) {
          if (isDecodable(path, message)) call.respond(responseOf(current, method));
          else call.fail(Status.INTERNAL, "refused by the request's decoder");
        },
      };
    }
    return {
      kind: "stream",
      open(call) {
        call.onMessage = () => void call.write(responseOf(current, method));
        call.onHalfClose = () => call.end();
      },
    };
  },
} as MethodTable;

const routes = [...createRoutes(methods)];
const clock = new SimulatedClock();
/** Short inputs reach the code for long bodies and long responses in the second one. */
const gateways = [
  new JsonGateway({ methods, clock, messageBytesMax: 2 ** 21 }),
  new JsonGateway({
    methods,
    clock,
    messageBytesMax: 2_000,
    limits: {
      lightChunkBytes: 16,
      largeBodyBytes: 200,
      valueExtraBytes: 100,
      jsonPieceBytes: 24,
      jsonStepBytes: 4_096,
      wholeResponseBytesMax: 150,
    },
  }),
];

test("a mutated request gets a response in JSON", { timeout: FUZZ_TIMEOUT_MS }, async () => {
  const outcomes = await fuzz({ name: "JSON gateway", inputs: 1_500, run });
  const reached = ["served", "invalid value for", "invalid character", "no valid message", "depth"];
  for (const outcome of reached) expect(outcomes).toContain(outcome);
});

async function run(mutator: Mutator, count: (outcome: string) => void): Promise<void> {
  current = mutator;
  const favourite = mutator.pick([TXN, "/etcdserverpb.Watch/Watch", undefined, undefined]);
  const [url, { json }] =
    routes.find(([, { json }]) => json.path === favourite) ?? mutator.pick(routes);
  const body = bodyOf(mutator, json);
  const changed = (text: string) => mutator.bytes(Buffer.from(text)).toString("latin1", 0, 8_000);
  const headers = {
    "content-length": String(body.length),
    ...(mutator.oneIn(20) && { "grpc-timeout": changed("100S") }),
    ...(mutator.oneIn(20) && { [changed("grpc-metadata-token")]: changed("secret") }),
  };
  const request = new MemoryRequest(mutator.oneIn(50) ? changed(`${url}%2f?a`) : url, headers);
  const response = new MemoryResponse();
  const gateway = mutator.pick(gateways);
  gateway.handler(request as unknown as HttpRequest, response);
  const chunks = mutator.chunks(body);
  for (let hasEnded = false; !response.isOver;) {
    while (!request.isPaused && chunks.length > 0) request.emit("data", chunks.shift());
    if (chunks.length === 0 && !hasEnded) hasEnded = request.emit("end");
    clock.advance(0);
    if (!response.isOver) await setImmediate();
  }
  response.emit("close");
  clock.advance(1_000);
  expect(gateway.uploadBytes).toBe(0);
  if (response.destroyed) return count("broken off");
  const lines = Buffer.concat(response.parts).toString().split("\n").filter(Boolean);
  const last = lines.map((line) => JSON.parse(line)).at(-1);
  const refusal: string | undefined =
    response.status === 200 ? last?.error?.message : (last.error ?? last).message;
  count(refusal?.replace(/(field|token|timeout:) .*/s, "$1") ?? "served");
}

function isDecodable(path: string, message: Buffer): boolean {
  try {
    DECODERS[path]?.(message);
    return true;
  } catch (error) {
    if (error instanceof WireError) return false;
    throw error;
  }
}

function bodyOf(mutator: Mutator, { path, input, takesStream }: JsonMethod): Buffer {
  const rarity = mutator.pick([4, 20, 100]);
  let text = messageText(mutator, input, { depth: 0, rarity });
  if (path === TXN && mutator.oneIn(10)) {
    const depth = Math.min(mutator.repeats(), 5_000);
    text = `${'{"success":[{"requestTxn":'.repeat(depth)}${text}${"}]}".repeat(depth)}`;
  }
  while (takesStream && mutator.oneIn(2)) text += messageText(mutator, input, { depth: 0, rarity });
  return mutator.oneIn(4) ? mutator.bytes(Buffer.from(text)) : Buffer.from(text);
}

function responseOf(mutator: Mutator, { path, output }: JsonMethod): Uint8Array {
  const text = messageText(mutator, output, { depth: 0, rarity: undefined });
  const valid = jsonToMessage(output, Buffer.from(text));
  if (path !== TXN || !mutator.oneIn(10)) return mutator.oneIn(3) ? mutator.protobuf(valid) : valid;
  // TxnResponse.responses and ResponseOp.response_txn, from the inside out.
  const heads: Buffer[] = [];
  let { length } = valid;
  for (let levels = 2 * Math.min(mutator.repeats(), 20_000); levels > 0; levels--) {
    heads.push(Buffer.concat([Buffer.of(levels % 2 === 0 ? 0x22 : 0x1a), varint(length)]));
    length += heads.at(-1)!.length;
  }
  return Buffer.concat([...heads.reverse(), valid]);
}

interface Shape {
  readonly depth: number;
  /** One value in so many is wrong or odd; undefined for a valid message. */
  readonly rarity: number | undefined;
}

/** By hand, because `JSON.stringify` writes no duplicate names, long numbers or odd escapes. */
function messageText(mutator: Mutator, message: Description, { depth, rarity }: Shape): string {
  const errs = () => rarity !== undefined && mutator.oneIn(rarity);
  const oneofs = new Map(message.oneofs.map((oneof) => [oneof, mutator.pick(oneof.fields)]));
  const members = message.fields
    .filter((field) => field.oneof === undefined || oneofs.get(field.oneof) === field || errs())
    .filter((field) => (field.message === undefined || depth < 5) && !mutator.oneIn(3))
    .map((field) => {
      const value = (): string => {
        if (errs()) return oddText(mutator);
        if (field.message) return messageText(mutator, field.message, { depth: depth + 1, rarity });
        if (field.enum) return `"${mutator.pick(field.enum.values).name}"`;
        return SCALAR_TEXTS[field.scalar ?? 0]?.(mutator) ?? `"${mutator.integer() % 2n ** 31n}"`;
      };
      const isList = field.fieldKind === "list" && !errs();
      const text = isList ? `[${mutator.some(3, value).join()}]` : value();
      return `"${mutator.pick([field.name, field.jsonName])}": ${text}`;
    });
  if (errs()) members.push(mutator.pick([...members, `"unknown":${oddText(mutator)}`]));
  return `{${members.join(",\n")}}`;
}

/** By protobuf's numbers for bool, string and bytes. The schema's other scalars are integers. */
const SCALAR_TEXTS: Readonly<Record<number, (mutator: Mutator) => string>> = {
  8: (mutator) => String(mutator.oneIn(2)),
  9: (mutator) => JSON.stringify(mutator.noise(12).toString("latin1")),
  12: (mutator) => `"${mutator.noise(30).toString(mutator.pick(["base64", "base64url"]))}"`,
};

function oddText(mutator: Mutator): string {
  const run = (unit: string) => unit.repeat(mutator.repeats());
  const integer = () => `${mutator.pick(["", "-"])}${mutator.integer()}`;
  const escapes = [
    "\\ud800",
    "\\udc00",
    "\\ud83d\\ude00",
    "\\u0000",
    "\\\\",
    '\\"',
    "\\n",
    "=",
    "A",
    "é",
  ];
  const number = () => {
    const fraction = mutator.pick(["", ".0", ".5", `.${run("0")}1`]);
    return `${mutator.pick([integer(), `1${run("0")}`])}${fraction}${mutator.pick(["", `e${integer()}`])}`;
  };
  const nested = (depth: number) => `${'[{"a":'.repeat(depth)}1${"}]".repeat(depth)}`;
  return mutator.pick([
    () => "null",
    number,
    () => `"${number()}"`,
    () => `"${mutator.some(5, () => mutator.pick(escapes)).join("")}"`,
    () => `"${run(mutator.pick(escapes))}${mutator.pick(escapes)}"`,
    () => nested(mutator.repeats()),
    () => `[${run(mutator.pick(["{},", "0,", '"",']))}{}]`,
    () => mutator.pick(ANY_JSON),
  ])();
}

class MemoryRequest extends EventEmitter {
  readonly method = "POST";
  readonly socket = { readable: true };
  isPaused = false;
  readonly url: string;
  readonly headers: HttpRequest["headers"];

  constructor(url: string, headers: HttpRequest["headers"]) {
    super();
    this.url = url;
    this.headers = headers;
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }
}

class MemoryResponse extends EventEmitter implements HttpResponse {
  readonly parts: Buffer[] = [];
  readonly writableLength = 0;
  status = 0;
  destroyed = false;
  isOver = false;

  get headersSent(): boolean {
    return this.status !== 0;
  }

  setHeader(): void {}

  writeHead(status: number): void {
    if (this.headersSent) throw new Error("a second head");
    this.status = status;
  }

  write(part: string | Uint8Array): boolean {
    if (this.isOver) throw new Error("a write after the end");
    this.parts.push(Buffer.from(part));
    return true;
  }

  end(body: string | Uint8Array = ""): void {
    this.write(body);
    this.isOver = true;
  }

  destroy(): void {
    this.destroyed = true;
    this.isOver = true;
  }
}
