export interface JsonPiece {
  readonly kind: "name" | "string" | "number" | "word" | "mark";
  readonly text: string;
}

const TOKEN = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*|true|false|null|[{}[\],:]/g;

/**
 * Formats JSON with one value per line, as pieces to colour; undefined if the text is not JSON.
 * Every token is kept as written: numbers that JavaScript can't represent, escapes, duplicate
 * names.
 */
export function jsonPieces(text: string): JsonPiece[] | undefined {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  const tokens = text.match(TOKEN) ?? [];
  const pieces: JsonPiece[] = [];
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(depth)}`;
  for (const [i, token] of tokens.entries()) {
    const next = tokens[i + 1];
    if (token === "{" || token === "[") {
      depth++;
      const isEmpty = next === "}" || next === "]";
      pieces.push({ kind: "mark", text: isEmpty ? token : `${token}${newLine()}` });
    } else if (token === "}" || token === "]") {
      depth--;
      const isEmpty = tokens[i - 1] === "{" || tokens[i - 1] === "[";
      pieces.push({ kind: "mark", text: isEmpty ? token : `${newLine()}${token}` });
    } else if (token === ",") pieces.push({ kind: "mark", text: `,${newLine()}` });
    else if (token === ":") pieces.push({ kind: "mark", text: ": " });
    else pieces.push({ kind: kindOf(token, next), text: token });
  }
  return pieces;
}

function kindOf(token: string, next: string | undefined): JsonPiece["kind"] {
  if (token.startsWith('"')) return next === ":" ? "name" : "string";
  return /^[-\d]/.test(token) ? "number" : "word";
}
