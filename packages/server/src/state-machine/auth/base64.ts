/** Avoids a repeated group: V8 keeps a frame per repetition and would overflow its stack. */
const STANDARD = /^[A-Za-z0-9+/]*={0,2}$/;

/** Standard base64 with its padding, as Go's StdEncoding takes it; undefined for anything else. */
export function decodeBase64(text: string): Buffer | undefined {
  const bare = text.replace(/[\r\n]/g, "");
  return bare.length % 4 === 0 && STANDARD.test(bare) ? Buffer.from(bare, "base64") : undefined;
}
