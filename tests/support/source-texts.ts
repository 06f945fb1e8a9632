// The string literals of the shipped source, for tests that compare the manual with it.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseAst } from "rolldown/parseAst";

export interface SourceFile {
  /** Relative to the repository's root. */
  readonly path: string;
  readonly text: string;
}

/** Stands for a value, both in the manual's quotations and in the results of `stringsOf`. */
export const PLACEHOLDER = "…";

const root = fileURLToPath(new URL("../..", import.meta.url));
const TEST_FILE = /\.test\.ts$|\/test-|\/testing\//;

/** The packages and the bench, without their tests and test helpers. */
export function shippedSources(): SourceFile[] {
  const packages = readdirSync(join(root, "packages")).map((name) => `packages/${name}/src`);
  return [...packages, "bench/src"]
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map(
        (name) => `${folder}/${name}`,
      ),
    )
    .filter((path) => /\.tsx?$/.test(path) && !TEST_FILE.test(path))
    .map((path) => ({ path, text: readFileSync(join(root, path), "utf8") }));
}

/**
 * The strings, templates and JSX texts of a file, and so none of its comments. Strings that are
 * joined with + become one, and each value in a template becomes `PLACEHOLDER`.
 */
export function stringsOf({ path, text }: SourceFile): string[] {
  const found: string[] = [];
  const visit = (node: unknown): void => {
    if (typeof node !== "object" || node === null) return;
    const string = stringOf(node as SyntaxNode);
    if (string !== PLACEHOLDER) found.push(string.replace(/\s+/g, " "));
    for (const child of Object.values(node)) visit(child);
  };
  visit(parseAst(text, { lang: path.endsWith("x") ? "tsx" : "ts" }, path));
  return found;
}

/** The ESTree nodes that make up a string. */
type SyntaxNode =
  | { readonly type: "Literal" | "JSXText"; readonly value: unknown }
  | { readonly type: "TemplateLiteral"; readonly quasis: { value: { cooked: string | null } }[] }
  | { readonly type: "BinaryExpression"; operator: string; left: SyntaxNode; right: SyntaxNode };

function stringOf(node: SyntaxNode): string {
  switch (node.type) {
    case "Literal":
    case "JSXText":
      return typeof node.value === "string" ? node.value : PLACEHOLDER;
    case "TemplateLiteral":
      return node.quasis.map(({ value }) => value.cooked).join(PLACEHOLDER);
    case "BinaryExpression":
      return node.operator === "+" ? stringOf(node.left) + stringOf(node.right) : PLACEHOLDER;
    default:
      return PLACEHOLDER;
  }
}
