import { namesProtection } from "../text/names-protection.js";

/**
 * What an option takes: true or false, one of some words, or something that is checked elsewhere.
 */
type OptionKind = "switch" | "other" | readonly string[];

/** Every option of a type, so that the compiler notices one that was added. */
export type OptionKinds<Options> = { readonly [Name in keyof Options]-?: OptionKind };

/** Data that is passed as options by mistake may have any number of names. */
const WARNINGS_MAX = 100;

const warned = new Set<string>();

/**
 * Warns of options that JavaScript lets through but the call does not understand, such as
 * `{ ttl: 5 }` for a put. They are not refused: a working program may pass a wider object.
 */
export function checkOptions(
  call: string,
  options: unknown,
  kinds: Readonly<Record<string, OptionKind>>,
): void {
  if (options === undefined || options === null) return;
  if (typeof options !== "object" || options instanceof AbortSignal) {
    const given = typeof options === "object" ? "an AbortSignal" : `a ${typeof options}`;
    warnOfMisuse(`${call} ignores ${given} in place of its options: ${namesOf(kinds)}`);
    return;
  }
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || value === null) continue;
    const kind = Object.hasOwn(kinds, name) ? kinds[name] : undefined;
    if (kind === undefined) {
      warnOfMisuse(`${call} ignores the option ${JSON.stringify(name)}: ${namesOf(kinds)}`);
    } else if (kind === "switch" && typeof value !== "boolean") {
      warnOfMisuse(
        `the option ${name} of ${call} is of the type ${typeof value}: write true or false`,
      );
    } else if (typeof kind === "object" && !kind.includes(value)) {
      const given = JSON.stringify(String(value));
      warnOfMisuse(`${call} ignores ${name}: ${given}: write one of ${kind.join(", ")}`);
    }
  }
}

/** An option that is set and not among `kinds`, and that must not be ignored; see `namesProtection`. */
export function unknownProtection(options: unknown, kinds: object): string | undefined {
  const isLost = ([name, value]: [string, unknown]) =>
    Boolean(value) && !Object.hasOwn(kinds, name) && namesProtection(name);
  return Object.entries(Object(options)).find(isLost)?.[0];
}

/** Emits a process warning, once for each text. `node --trace-warnings` shows the call. */
export function warnOfMisuse(text: string): void {
  if (warned.has(text) || warned.size >= WARNINGS_MAX) return;
  warned.add(text);
  process.emitWarning(`Kvorum: ${text}`, { code: "KVORUM_MISUSE" });
}

function namesOf(kinds: Readonly<Record<string, OptionKind>>): string {
  return `it takes { ${Object.keys(kinds).join(", ")} }`;
}
