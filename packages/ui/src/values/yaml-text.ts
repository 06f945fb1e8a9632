import type { Tags } from "yaml";

/** JSON as YAML of several lines, with duplicate names, and every number as it is written. */
export async function yamlOf(json: string): Promise<string> {
  const { parseDocument, visit } = await import("yaml");
  // A carriage return is a blank in JSON, but the library takes one that stands alone for text.
  const document = parseDocument(json.replaceAll("\r", " "), {
    uniqueKeys: false,
    customTags: withExactNumbers,
  });
  visit(document, {
    Collection(_key, node) {
      node.flow = node.items.length === 0;
    },
    Scalar(key, node) {
      if (typeof node.value === "string") node.type = styleOf(node.value);
      if (key === "key") node.spaceBefore = false;
    },
  });
  return document.toString({ lineWidth: 0 });
}

/** The library adds quotes where YAML needs them, except that its block of only blanks is wrong. */
function styleOf(text: string) {
  if (text.trim() === "") return "QUOTE_DOUBLE";
  return text.includes("\n") ? "BLOCK_LITERAL" : "PLAIN";
}

/** The library would print the nearest number that JavaScript has. */
function withExactNumbers(tags: Tags): Tags {
  return tags.map((tag) =>
    typeof tag !== "string" && tag.collection === undefined && /:(int|float)$/.test(tag.tag)
      ? { ...tag, stringify: ({ source }) => String(source) }
      : tag,
  );
}
