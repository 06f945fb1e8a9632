/** Parses a body with one JSON value per line, and yields the values as they arrive. */
export async function* readJsonLines(
  body: ReadableStream<Uint8Array<ArrayBuffer>>,
): AsyncGenerator<unknown, void, undefined> {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  // A line of a large answer comes in many pieces, which are joined once.
  let pieces: string[] = [];
  try {
    for (;;) {
      const { value, done } = await reader.read();
      if (done) break;
      const lines = value.split("\n");
      pieces.push(lines[0]!);
      for (const line of lines.slice(1)) {
        const whole = pieces.join("");
        pieces = [line];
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
