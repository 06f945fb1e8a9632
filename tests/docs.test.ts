import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";

/** The pages as a test: what they link to and name must be there. */

const root = fileURLToPath(new URL("..", import.meta.url));

const pages = [
  ...readdirSync(root).filter((name) => name.endsWith(".md")),
  ...readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => `docs/${name}`),
].map((path) => ({ path, text: readFileSync(join(root, path), "utf8") }));

/** Folders from which a page may name a file in short, such as `consensus/proposals/proposer.ts`. */
const NAMED_FROM = ["", "packages", "packages/server/src", "packages/mvcc/src"];

/** Flags that belong to other programs. */
const FOREIGN_FLAGS = new Set([
  "disable-console-intercept",
  "strip-components",
  "health-cmd",
  "experimental-vm-modules",
  "use-openssl-ca",
  "tls-cipher-list",
  "allow-build",
  "etcd-servers",
  "etcd-cafile",
  "etcd-certfile",
  "etcd-keyfile",
  "etcd-upgrade",
  "from-file",
]);

function filesIn(folders: string[]): { path: string; text: string }[] {
  return folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
      .filter((name) => /\.(tsx?|[cm]?js|service)$/.test(name))
      .map((name) => join(folder, name))
      .map((path) => ({ path, text: readFileSync(join(root, path), "utf8") })),
  );
}

/** The source of the workspace's executables, as one text. */
const programs = filesIn([
  "scripts",
  "bench/src",
  ...["server", "ctl"].flatMap((name) => [`packages/${name}/src`, `packages/${name}/bin`]),
])
  .filter(({ path }) => !path.endsWith(".test.ts"))
  .map(({ text }) => text)
  .join("\n");

/** The anchor that a reader's page gives a heading. */
function anchorOf(heading: string): string {
  const kept = heading.toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, "");
  return kept.trim().replaceAll(" ", "-");
}

function anchorsOf(text: string): Set<string> {
  return new Set([...text.matchAll(/^#+ (.*)$/gm)].map((match) => anchorOf(match[1]!)));
}

function exists(path: string, anchor: string | undefined): boolean {
  if (!existsSync(join(root, path))) return false;
  return anchor === undefined || anchorsOf(readFileSync(join(root, path), "utf8")).has(anchor);
}

test("messages and comments name pages and headings that are there", () => {
  const packages = readdirSync(join(root, "packages")).map((name) => `packages/${name}/src`);
  const named = filesIn([...packages, "bench/src", "scripts", "packaging"]).flatMap(
    ({ path, text }) =>
      [...text.matchAll(/(?<!\w\/|[\w-])(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)].map(
        ([, page, anchor]) => ({ path, page: page!, anchor }),
      ),
  );
  expect(named).toContainEqual(expect.objectContaining({ anchor: "a-member-that-does-not-start" }));
  expect(named.filter(({ page, anchor }) => !exists(page, anchor))).toEqual([]);
});

describe.each(pages)("$path", ({ path, text }) => {
  test("links to pages and headings that are there", () => {
    const broken = [...text.matchAll(/\]\(([^)\s]+)\)/g)]
      .map((match) => match[1]!)
      .filter((link) => !/^https?:/.test(link))
      .filter((link) => {
        const [file, anchor] = link.split("#");
        const target = file === "" ? path : join(dirname(path), file!);
        return !exists(target, anchor);
      });
    expect(broken).toEqual([]);
  });

  test("names source files that are there", () => {
    const missing = [...text.matchAll(/(?<![\w./-])((?:[\w-]+\/)+[\w.-]+\.(?:ts|mjs))\b/g)]
      .map((match) => match[1]!)
      .filter((file) => !NAMED_FROM.some((folder) => existsSync(join(root, folder, file))));
    expect(missing).toEqual([]);
  });

  test("names flags that a program of the workspace knows", () => {
    const unknown = [...text.matchAll(/(?<![\w-])--([a-z][a-z0-9-]+)/g)]
      .map((match) => match[1]!)
      .filter((flag) => !FOREIGN_FLAGS.has(flag))
      .filter((flag) => !new RegExp(`(["'\`]|--|^\\s+)${flag}(?![a-z0-9-])`, "m").test(programs));
    expect([...new Set(unknown)]).toEqual([]);
  });

  test("tells nothing of the machine it was written on", () => {
    expect(text.match(/\/(work|tmp|root|home)\/\S*/g) ?? []).toEqual([]);
  });
});
