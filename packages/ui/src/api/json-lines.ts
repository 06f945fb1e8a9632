import { CallError, Code } from "./call-error.ts";

/** A member sends lines of gigabytes, which would exhaust the memory of a browser's tab. */
const LINE_CHARACTERS_MAX = 128 * 1024 ** 2;

/**
 * Parses a body with one JSON value per line, and yields the values as they arrive.
 * @throws CallError for a line that is too long
 */
export async function* readJsonLines(
  body: ReadableStream<Uint8Array<ArrayBuffer>>,
): AsyncGenerator<unknown, void, undefined> {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  // A line of a large response comes in many pieces, which are joined once.
  let pieces: string[] = [];
  let characters = 0;
  try {
    for (;;) {
      const { value, done } = await reader.read();
      if (done) break;
      const lines = value.split("\n");
      pieces.push(lines[0]!);
      characters += lines[0]!.length;
      if (characters > LINE_CHARACTERS_MAX) {
        const text = `message larger than max (${LINE_CHARACTERS_MAX}): the answer is too long for JSON`;
        throw new CallError(Code.resourceExhausted, text);
      }
      for (const line of lines.slice(1)) {
        const whole = pieces.join("");
        pieces = [line];
        characters = line.length;
        if (whole.trim() !== "") yield JSON.parse(whole);
      }
    }
    const rest = pieces.join("");
    if (rest.trim() !== "") yield JSON.parse(rest);
  } finally {
    // Frees the connection, even if the consumer stops early.
    await reader.cancel().catch(() => undefined);
  }
}
