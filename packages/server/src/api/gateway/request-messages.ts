import { JsonError, type JsonMethod, JsonValues, jsonToMessage } from "@kvorum/api";
import { Status } from "@kvorum/grpc";
import type { HttpRequest } from "../../shared/http/handler.ts";
import type { GatewayLimits } from "./limits.ts";
import { type BodyPace, PacedBody } from "./paced-body.ts";
import { type Refusal, refusalOf } from "./refusal.ts";

/** Bytes of incomplete requests, over all calls. */
export interface HeldBodies {
  bytes: number;
}

export interface RequestMessagesOptions extends BodyPace {
  readonly held: HeldBodies;
  readonly limits: GatewayLimits;
  /** Encoded bytes of one message. */
  readonly messageBytesMax: number;
  readonly onMessage: (message: Buffer) => void;
  /** Called when the body has ended and was complete. */
  readonly onEnd: () => void;
  /** Called instead of `onEnd` if the body is refused. Nothing more is read. */
  readonly onRefusal: (refusal: Refusal, why: "malformed" | "limit") => void;
}

/**
 * Reads the consecutive JSON messages in a request's body. For a method that takes one message, the
 * rest of the body is ignored, as in etcd's gateway; an endless body ends with that message.
 * @returns a function to call when the call is over; it drops what is still buffered
 */
export function readMessages(
  request: HttpRequest,
  method: JsonMethod,
  options: RequestMessagesOptions,
): () => void {
  const { held, limits, messageBytesMax, onMessage, onEnd, onRefusal } = options;
  let isOver = false;
  let heldBytes = 0;
  let refusal: Refusal | undefined;
  const refuse = (found: Refusal): Error => {
    refusal = found;
    return new JsonError(found.message);
  };
  const tooLong = (bytes: number) => refuse(tooLongOf(bytes, messageBytesMax));
  const hold = (bytes: number) => {
    held.bytes += bytes - heldBytes;
    heldBytes = bytes;
  };
  const close = () => {
    isOver = true;
    hold(0);
  };
  const end = () => {
    close();
    onEnd();
  };
  const valueBytesMax = valueBytesMaxOf(options);
  const values = new JsonValues({
    valueBytesMax,
    isOne: !method.takesStream,
    onValue: (text) => {
      if (isOver) return;
      const message = jsonToMessage(method.input, text, limits.listItemsMax);
      if (message.length > messageBytesMax) throw tooLong(message.length);
      onMessage(Buffer.from(message.buffer, message.byteOffset, message.length));
      if (request.isEndless && !method.takesStream) end();
    },
    tooLong,
  });
  const guarded = (step: () => void) => {
    if (isOver) return;
    try {
      step();
      if (held.bytes > limits.heldBodyBytesMax) throw refuse(TOO_MANY_HELD);
    } catch (error) {
      close();
      const isMalformed = refusal === undefined && error instanceof JsonError;
      onRefusal(refusal ?? refusalOf(error), isMalformed ? "malformed" : "limit");
    }
  };
  const body = new PacedBody(request, options, {
    bytesMax: valueBytesMax,
    onChunk: (chunk) =>
      guarded(() => {
        values.push(chunk);
        if (!isOver) hold(values.heldBytes);
      }),
    onEnd: () =>
      guarded(() => {
        values.end();
        end();
      }),
  });
  return () => {
    close();
    body.close();
  };
}

/** The longest JSON text of one message. */
export function valueBytesMaxOf({
  messageBytesMax,
  limits,
}: Pick<RequestMessagesOptions, "messageBytesMax" | "limits">): number {
  return 2 * messageBytesMax + limits.valueExtraBytes;
}

function tooLongOf(bytes: number, bytesMax: number): Refusal {
  return {
    code: Status.RESOURCE_EXHAUSTED,
    message: `grpc: received message larger than max (${bytes} vs. ${bytesMax})`,
  };
}

const TOO_MANY_HELD: Refusal = {
  code: Status.RESOURCE_EXHAUSTED,
  message: "too many bytes of unfinished requests",
};
