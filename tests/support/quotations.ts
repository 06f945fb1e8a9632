// Finds the messages that a page of the manual quotes, and looks them up in the source.
import { PLACEHOLDER, type SourceFile, stringsOf } from "./source-texts.ts";

const FENCED_BLOCK = /^ *```.*\n[\s\S]*?^ *```/gm;
const CODE_SPAN = /`([^`]+)`/g;

/** The programs whose command lines the manual shows. */
const PROGRAMS = new RegExp(
  "^(kvorum(ctl|utl|-bench)?|etcd(ctl|utl)?|node|npm|npx|pnpm|yarn|git|go|docker|systemctl|" +
    "kubeadm|openssl|sqlite3|zstd|chattr|chown|date|kill|ulimit) ",
);
/** Flags, literals, dates, assignments, calls, settings in YAML, and HTTP headers. */
const CODE = /^[-[{]|^\d{4}-|^[\w-]+ ?=|^(new )?[\w.]+\(|^[\w-]+: (\{|true$|false$)|^X-[\w-]+: /;

/**
 * The texts of several words that a page quotes: in code spans that are neither commands nor code,
 * in double quotes in its prose, and as the `msg` of a log line.
 * @param commands those of our tools, which the manual may name without the tool: "member add"
 */
export function quotationsOf(page: string, commands: readonly string[]): string[] {
  const text = page.replace(FENCED_BLOCK, "");
  const captured = (within: string, pattern: RegExp) =>
    [...within.matchAll(pattern)].map(([, quoted]) => quoted!.replace(/\s+/g, " "));
  // Only flags and arguments in capitals may follow: "snapshot restore failed" is a message.
  const isCommand = (span: string) =>
    commands.some((name) => new RegExp(`^${name}( [-A-Z]|$)`).test(span));
  return [
    ...captured(text, CODE_SPAN).filter(
      (span) => !PROGRAMS.test(span) && !CODE.test(span) && !isCommand(span),
    ),
    ...captured(text.replace(CODE_SPAN, PLACEHOLDER), /"([^"\n]+)"/g),
    ...captured(page, /"msg": ?"([^"]+)"/g),
  ].filter((quotation) => quotation.trim().includes(" "));
}

/**
 * Whether a string of the source contains the quotation as whole words. A value in a template
 * matches only a placeholder or a number, because otherwise it would match any quotation.
 */
export function isInSource(quotation: string, sources: readonly SourceFile[]): boolean {
  const pattern = quotation
    .trim()
    .replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")
    .replaceAll(PLACEHOLDER, ".+")
    .replace(/\b\d+\b/g, `(?:$&|${PLACEHOLDER})`);
  const quoted = new RegExp(`(?<!\\w)${pattern}(?!\\w)`);
  // Parsing takes most of the time, so only files that have all the words are parsed, and first
  // those that have them in one line.
  const words = quotation.match(/[a-z]+/gi) ?? [];
  const candidates = sources.filter(({ text }) => words.every((word) => text.includes(word)));
  const likely = candidates.filter(({ text }) => quoted.test(text));
  return [...likely, ...candidates].some((source) =>
    stringsOf(source).some((string) => quoted.test(string)),
  );
}
