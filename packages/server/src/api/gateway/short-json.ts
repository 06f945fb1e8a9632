import { type JsonMethod, messageToJson } from "@kvorum/api";
import { malformedResponse, type Refusal } from "./refusal.ts";

/** @returns undefined if the message is malformed; its call has then been aborted */
export function shortJson(
  output: JsonMethod["output"],
  message: Uint8Array,
  call: { abort(refusal: Refusal): void },
): string | undefined {
  try {
    return messageToJson(output, message);
  } catch (error) {
    call.abort(malformedResponse(error));
    return undefined;
  }
}
