import type { Tags } from "yaml";

/** JSON as YAML of several lines, with duplicate names, and every number as it is written. */
export async function yamlOf(json: string): Promise<string> {
  const { parseDocument, visit } = await import("yaml");
  const document = parseDocument(json, { uniqueKeys: false, customTags: withExactNumbers });
  visit(document, {
    Collection(_key, node) {
      node.flow = node.items.length === 0;
    },
    Scalar(key, node) {
      // Quotes only where YAML needs them.
      if (typeof node.value === "string")
        node.type = node.value.includes("\n") ? "BLOCK_LITERAL" : "PLAIN";
      if (key === "key") node.spaceBefore = false;
    },
  });
  return document.toString({ lineWidth: 0 });
}

/** The library would print the nearest number that JavaScript has. */
function withExactNumbers(tags: Tags): Tags {
  return tags.map((tag) =>
    typeof tag !== "string" && tag.collection === undefined && /:(int|float)$/.test(tag.tag)
      ? { ...tag, stringify: ({ source }) => String(source) }
      : tag,
  );
}
