/** What the client shares with the server. Importing it loads nothing else of the server. */

export { MESSAGE_PREFIX_BYTES, MessageReader, type MessageSink } from "../stream/message-reader.ts";
export { Status } from "../types.ts";
