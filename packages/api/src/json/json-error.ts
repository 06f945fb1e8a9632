/** The text is not JSON, or not the JSON of the expected message. The wording is Go's. */
export class JsonError extends Error {
  override readonly name = "JsonError";
}
