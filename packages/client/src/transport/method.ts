import { type DecodableType, decodeMessage, type EncodableType, encodeMessage } from "@kvorum/api";
import { messageOf } from "@kvorum/base";
import { Status } from "@kvorum/grpc/wire";
import { ClientError, statusError } from "../client-error.ts";

/** One method of a generated service definition. */
interface Definition<Request, Response> {
  readonly name: string;
  readonly requestType: EncodableType<Request>;
  readonly responseType: DecodableType<Response>;
}

/** The path of a gRPC method, with the codec of its messages. */
export interface Method<Request, Response> {
  readonly path: string;
  readonly serialize: (request: Request) => Uint8Array;
  readonly deserialize: (bytes: Buffer) => Response;
}

/** Makes a method of `definition`; byte fields of its responses are views into the message. */
export function method<Request, Response>(
  service: { readonly fullName: string },
  definition: Definition<Request, Response>,
): Method<Request, Response> {
  const { requestType, responseType } = definition;
  return {
    path: `/${service.fullName}/${definition.name}`,
    serialize: (request) => encodeMessage(requestType, request),
    deserialize: (bytes) => withBuffers(decodeMessage(responseType, bytes)),
  };
}

const NO_BYTES = Buffer.alloc(0);

/** The decoder slices the received Buffer, but has a plain Uint8Array for an absent field. */
function withBuffers<Message>(message: Message): Message {
  const fields = message as Record<string, unknown>;
  for (const name in fields) {
    const value = fields[name];
    if (isDone(value)) continue;
    if (value instanceof Uint8Array) fields[name] = NO_BYTES;
    else if (!Array.isArray(value)) withBuffers(value);
    else for (const each of value) if (!isDone(each)) withBuffers(each);
  }
  return message;
}

function isDone(value: unknown): boolean {
  return typeof value !== "object" || value instanceof Buffer;
}

/** @throws ClientError "INTERNAL" */
export function encode<Request>(method: Method<Request, unknown>, request: Request): Uint8Array {
  try {
    return method.serialize(request);
  } catch (cause) {
    const text = `Request message serialization failure: ${messageOf(cause)}`;
    throw statusError(Status.INTERNAL, text, { cause });
  }
}

/** Checks that a request can be encoded. One that can't would end a whole shared stream. */
export function whyUnsendable<Request, Response>(
  { serialize }: Method<Request, Response>,
  request: Request,
): ClientError | undefined {
  try {
    serialize(request);
    return undefined;
  } catch (cause) {
    const text = `the request has a number or an id that can't be sent: ${messageOf(cause)}`;
    return new ClientError("INVALID_ARGUMENT", text, { cause });
  }
}
