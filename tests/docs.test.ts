import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { isInSource, quotationsOf } from "./support/quotations.ts";
import { commandNames, flagNames } from "./support/reference/flags-page.ts";
import { allMetrics } from "./support/reference/metrics-page.ts";
import { shippedSources } from "./support/source-texts.ts";

/** The pages as a test: what they link to, name and quote must be there. */

const root = fileURLToPath(new URL("..", import.meta.url));

const pages = [
  ...readdirSync(root).filter((name) => name.endsWith(".md")),
  ...readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => `docs/${name}`),
].map((path) => ({ path, text: readFileSync(join(root, path), "utf8") }));

/** The changelog also speaks of messages, flags and metrics that are gone. */
const currentPages = pages.filter(({ path }) => path !== "CHANGELOG.md");

/** Folders from which a page may name a file in short, such as `api/rpc/services.ts`. */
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
  "import",
  "max-old-space-size",
  "system",
  "now",
  "no-block",
  "uid",
  "target",
]);

/** Metrics of etcd that the manual says Kvorum lacks, and names that only look like metrics. */
const ABSENT_METRICS = [
  "etcd_name",
  "etcd_debugging_disk_backend_commit_…",
  "etcd_debugging_server_watch_send_loop_…",
  "etcd_mvcc_db_open_read_transactions",
  "etcd_network_server_stream_failures_total",
  "etcd_server_range_duration_seconds",
  "process_network_…",
  "process_virtual_memory_max_bytes",
  "promhttp_metric_handler_requests_in_flight",
];

/** Messages of etcd and of libraries. */
const FOREIGN_MESSAGES = [
  "invalid database", // etcd, from bbolt
  "rejected MsgPreVote", // etcd's Raft; ours builds the same line from two values
];

/** Code and settings that look like a message to `quotationsOf`. */
const NOT_MESSAGES = [
  "await using",
  "import type",
  "Bearer, <token>",
  "command: etcd …",
  "mode http",
  "mode tcp",
  "user passwd root",
];

/** Quotations with a value filled in or a capital, and the text of the source behind each. */
const SOURCE_TEXTS: Readonly<Record<string, string>> = {
  "CURRENT is missing or corrupt": "… is missing or corrupt, though other files",
  "engine.json is missing": "… is missing, so the storage engine",
  "peer certificate fails verification": "… certificate fails verification",
};

function filesIn(folders: string[]): { path: string; text: string }[] {
  return folders.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
      .filter((name) => /\.(tsx?|[cm]?js|service|ya?ml|env|conf|sh|go)$/.test(name))
      .map((name) => join(folder, name))
      .map((path) => ({ path, text: readFileSync(join(root, path), "utf8") })),
  );
}

const sources = shippedSources();

/** Those of the four programs, and those that a script reads or passes on. */
const knownFlags = new Set([
  ...flagNames(),
  ...filesIn(["scripts"]).flatMap(({ text }) => flagsIn(text)),
]);

function flagsIn(text: string): string[] {
  return [...text.matchAll(/(?<![\w-])--([a-z](?:[a-z0-9-]|\.(?=[a-z]))+)/g)].map(
    ([, flag]) => flag!,
  );
}

/** The quotations of a page that no string of the source contains. */
function staleQuotations(text: string, within = sources): string[] {
  return quotationsOf(text, commandNames())
    .filter((quoted) => !FOREIGN_MESSAGES.includes(quoted) && !NOT_MESSAGES.includes(quoted))
    .filter((quoted) => !isInSource(SOURCE_TEXTS[quoted] ?? quoted, within));
}

const metricNames = (await allMetrics()).map(({ name }) => name);

/** A name that ends in … is a prefix. A histogram's series have suffixes. */
function isMetric(name: string): boolean {
  if (name.endsWith("…")) return metricNames.some((known) => known.startsWith(name.slice(0, -1)));
  return [name, name.replace(/_(bucket|sum|count)$/, "")].some((n) => metricNames.includes(n));
}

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
  const named = filesIn([...packages, "bench/src", "scripts", "packaging", "examples"]).flatMap(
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

  test("tells nothing of the machine it was written on", () => {
    expect(text.match(/\/(work|tmp|root|home)\/\S*/g) ?? []).toEqual([]);
  });
});

describe.each(currentPages)("$path", ({ text }) => {
  test("names flags that a program of the workspace knows", () => {
    // A name that ends in a dash is a prefix: --discovery-keepalive-*.
    const isKnown = (flag: string) =>
      flag.endsWith("-")
        ? [...knownFlags].some((known) => known.startsWith(flag))
        : knownFlags.has(flag) || FOREIGN_FLAGS.has(flag);
    expect([...new Set(flagsIn(text))].filter((flag) => !isKnown(flag))).toEqual([]);
  });

  test("names metrics that a member has", () => {
    const named = text.match(/\b(kvorum|etcd|grpc_server|nodejs|process|promhttp)_[a-z0-9_]*…?/g);
    const unknown = named?.filter((name) => !isMetric(name) && !ABSENT_METRICS.includes(name));
    expect(unknown ?? []).toEqual([]);
  });

  test("quotes messages as the source has them", () => {
    const hint = "correct the page, with … for a value, or add to a list at the top of this file";
    expect(staleQuotations(text), hint).toEqual([]);
  });
});

test("the metrics that the manual calls absent are absent", () => {
  expect(ABSENT_METRICS.filter(isMetric)).toEqual([]);
});

describe("the check of quotations", () => {
  const text = `
    // the disk is slow
    log("too many responses are queued");
    log(\`the log in \${path} is of cluster \${id}\`, \`waited \${seconds} seconds\`);
    log("a member " + "has left", \`\${anything}\`, <p>Nothing is
      selected</p>);`;
  const stale = (page: string) => staleQuotations(page, [{ path: "planted.tsx", text }]);

  test.each([
    "`many responses`",
    "`the log in … is of cluster …`",
    "`too many … queued`",
    "`waited 7 seconds`",
    "`a member has left`",
    '"Nothing is selected"',
    "`kvorumctl get a`, `member add NAME`, `--backend lmdb`, `open({ directory })`",
  ])("accepts %s", (page) => {
    expect(stale(page)).toEqual([]);
  });

  test.each([
    ["another word", "`too many replies are queued`"],
    ["part of a word", "`too many response`"],
    ["another case", "`Too many responses`"],
    ["a comment's text", "`the disk is slow`"],
    ["another word beside a value", "`the log in … is from cluster …`"],
    ["words in the place of a value", "`waited too many seconds`"],
    ["parts of two messages", "`too many … has left`"],
    ["a message that begins like a command", "`member add failed`"],
    ["a span that is wrapped", "`a member\nis gone`"],
    ["double quotes", 'It says "a member is gone".'],
    ["a log line", '```\n{"level":"warn","msg":"a member is gone"}\n```'],
  ])("finds %s", (_, page) => {
    expect(stale(page)).toHaveLength(1);
  });
});
