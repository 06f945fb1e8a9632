/** What the client shares with the server. Importing it loads nothing else of the server. */

export { MESSAGE_PREFIX_BYTES, MessageReader, type MessageSink } from "../stream/message-reader.js";
export { Status } from "../types.js";
