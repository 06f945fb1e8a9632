import { parseArgs } from "node:util";
import { BenchError } from "../bench-error.js";
import { programName } from "./program-name.js";

/** The bench's commands. */
export const VERBS = [
  "compare",
  "growth",
  "large",
  "kubernetes",
  "load",
  "micro",
  "guard",
  "page",
  "readme",
  "advise",
  "engines",
] as const;
export type Verb = (typeof VERBS)[number];

/** Those that start servers and report. */
const COMPARING = ["compare", "growth", "large"] as const;
const STARTING = [...COMPARING, "kubernetes"] as const;
/** Those that may go to servers that run already. */
const REACHING = ["load", "kubernetes"] as const;

interface Flag {
  readonly type: "string" | "boolean";
  readonly multiple?: true;
  readonly short?: string;
  /** Where the flag means something; given elsewhere it is an error. */
  readonly verbs: readonly Verb[];
}

/** Every flag of the bench. help.ts describes them. */
export const FLAGS = {
  etcd: { type: "string", multiple: true, verbs: [...STARTING, "guard"] },
  "no-etcd": { type: "boolean", verbs: STARTING },
  "no-kvorum": { type: "boolean", verbs: STARTING },
  engines: { type: "string", verbs: [...STARTING, "guard", "micro", "advise", "engines"] },
  members: { type: "string", verbs: ["compare", "kubernetes", "advise"] },
  "round-trip": { type: "string", verbs: ["compare", "kubernetes"] },
  workloads: { type: "string", verbs: ["compare", "kubernetes", "load", "guard"] },
  quick: { type: "boolean", verbs: ["compare", "load", "advise"] },
  rounds: { type: "string", verbs: [...STARTING, "advise", "engines"] },
  seconds: { type: "string", verbs: [...STARTING, "load", "advise"] },
  warmup: { type: "string", verbs: [...COMPARING, "load", "advise"] },
  connections: { type: "string", verbs: [...COMPARING, "load", "advise"] },
  streams: { type: "string", verbs: [...COMPARING, "load", "advise"] },
  rate: { type: "string", verbs: ["compare", "large", "kubernetes", "load", "advise"] },
  keys: { type: "string", verbs: [...COMPARING, "load", "advise", "engines"] },
  "key-size": { type: "string", verbs: [...COMPARING, "load", "advise"] },
  "value-size": { type: "string", verbs: [...STARTING, "load", "advise", "engines"] },
  snapshot: { type: "string", verbs: ["advise"] },
  prefer: { type: "string", verbs: ["advise"] },
  data: { type: "string", verbs: ["large"] },
  size: { type: "string", verbs: ["large"] },
  phases: { type: "string", verbs: ["large"] },
  "time-lapse": { type: "boolean", verbs: ["large"] },
  updates: { type: "string", verbs: ["large"] },
  profile: { type: "string", verbs: ["kubernetes"] },
  nodes: { type: "string", verbs: ["kubernetes"] },
  pods: { type: "string", verbs: ["kubernetes"] },
  workers: { type: "string", verbs: ["kubernetes"] },
  watchers: { type: "string", verbs: ["kubernetes"] },
  entropy: { type: "string", verbs: [...COMPARING, "load", "advise", "engines"] },
  sequential: { type: "boolean", verbs: ["compare", "load"] },
  seed: { type: "string", verbs: [...STARTING, "load", "advise"] },
  processes: { type: "string", verbs: [...COMPARING, "load", "guard"] },
  endpoint: { type: "string", multiple: true, verbs: REACHING },
  "no-fill": { type: "boolean", verbs: ["load"] },
  tls: { type: "boolean", verbs: [...STARTING, "load", "advise"] },
  cacert: { type: "string", verbs: REACHING },
  cert: { type: "string", verbs: REACHING },
  key: { type: "string", verbs: REACHING },
  "insecure-skip-tls-verify": { type: "boolean", verbs: REACHING },
  json: { type: "string", verbs: [...STARTING, "load", "advise", "engines"] },
  html: { type: "string", verbs: [...STARTING, "page", "advise", "engines"] },
  "scratch-dir": { type: "string", verbs: [...STARTING, "guard", "advise", "engines"] },
  guard: { type: "boolean", verbs: ["guard", "compare"] },
  update: { type: "boolean", verbs: ["guard"] },
  against: { type: "string", verbs: ["guard"] },
  stages: { type: "string", verbs: ["micro"] },
  from: { type: "string", multiple: true, verbs: ["readme", "page"] },
  file: { type: "string", verbs: ["readme"] },
  chart: { type: "string", verbs: ["readme"] },
  help: { type: "boolean", short: "h", verbs: VERBS },
} as const satisfies Record<string, Flag>;

/** A way to run a command in which some of its flags have no effect. */
interface Mode {
  readonly holds: (verb: Verb, flags: Flags) => boolean;
  readonly ignores: readonly (keyof typeof FLAGS)[];
  /** Worded to follow "--flag means nothing". */
  readonly where: string;
  /** True where a release accepted these flags: they get a warning instead of an error. */
  readonly isTolerated?: true;
}

const MODES: readonly Mode[] = [
  {
    holds: (_, flags) => flags.snapshot !== undefined,
    ignores: ["keys", "key-size", "value-size", "entropy"],
    where: "with --snapshot, whose keys and values are used",
  },
  {
    holds: (verb, flags) => verb === "large" && flags.data !== undefined,
    ignores: ["rounds", "keys", "key-size", "value-size", "entropy", "processes"],
    where: "with --data",
  },
  {
    holds: (verb, flags) => verb === "large" && flags.data === undefined,
    ignores: ["size", "phases", "updates", "time-lapse"],
    where: "without --data kubernetes",
  },
  {
    holds: (_, flags) => flags.endpoint !== undefined,
    ignores: ["engines", "etcd", "no-etcd", "no-kvorum", "scratch-dir", "round-trip"],
    where: "with --endpoint, which starts no server",
  },
  {
    holds: (verb, flags) => verb === "kubernetes" && flags.endpoint === undefined,
    ignores: ["cacert", "cert", "key", "insecure-skip-tls-verify"],
    where: "without --endpoint; --tls makes certificates for the run",
  },
  {
    holds: (_, flags) => flags["no-kvorum"] === true,
    ignores: ["engines"],
    where: "with --no-kvorum",
  },
  {
    holds: (_, flags) => flags["no-etcd"] === true,
    ignores: ["etcd"],
    where: "with --no-etcd",
    isTolerated: true,
  },
  {
    holds: (verb) => verb === "compare",
    ignores: ["guard"],
    where: "to compare, which judges no ratio; the command guard does",
    isTolerated: true,
  },
  {
    holds: (verb) => verb === "large",
    ignores: ["processes"],
    where: "to large, whose load comes from one process",
    isTolerated: true,
  },
  {
    holds: (_, flags) => flags.cert === undefined,
    ignores: ["key"],
    where: "without --cert, and does not turn TLS on",
    isTolerated: true,
  },
  {
    holds: (_, flags) => flags.key === undefined,
    ignores: ["cert"],
    where: "without --key: no client certificate is sent",
    isTolerated: true,
  },
  {
    holds: (_, flags) => flags["insecure-skip-tls-verify"] === true,
    ignores: ["cacert"],
    where: "with --insecure-skip-tls-verify",
    isTolerated: true,
  },
];

export type Flags = ReturnType<typeof parse>["values"];

export interface CommandLine {
  readonly verb: Verb;
  readonly flags: Flags;
  /** As it may be typed again. */
  readonly text: string;
  /** One line for each flag or value that is accepted and has no effect. */
  readonly warnings: readonly string[];
}

/** @throws BenchError "USAGE" */
export function parseCommandLine(args: readonly string[]): CommandLine {
  const { values: flags, positionals, tokens } = parse(args);
  const [named, ...rest] = positionals;
  const verb = VERBS.find((known) => known === (named ?? (flags.guard ? "guard" : "compare")));
  if (verb === undefined) {
    throw new BenchError(
      "USAGE",
      `${named} is no command; there are: ${VERBS.join(", ")}\n${see()}`,
    );
  }
  if (rest.length > 0) {
    throw new BenchError("USAGE", `${rest.join(" ")}: only one command can be given\n${see()}`);
  }
  for (const name of Object.keys(flags) as (keyof typeof FLAGS)[]) {
    const { verbs }: Flag = FLAGS[name];
    if (verbs.includes(verb)) continue;
    const where = verbs.join(", ");
    throw new BenchError("USAGE", `--${name} means nothing to ${verb}, only to ${where}\n${see()}`);
  }
  const shown = args.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : JSON.stringify(word)));
  const warnings = [...overridden(flags, tokens), ...checkModes(verb, flags)];
  return { verb, flags, text: [programName(), ...shown].join(" "), warnings };
}

/** Returns a warning for each ignored flag that is tolerated. @throws BenchError "USAGE" */
function checkModes(verb: Verb, flags: Flags): string[] {
  const warnings: string[] = [];
  for (const { holds, ignores, where, isTolerated } of MODES) {
    if (!holds(verb, flags)) continue;
    for (const name of ignores) {
      if (flags[name] === undefined) continue;
      const message = `--${name} means nothing ${where}`;
      if (!isTolerated) throw new BenchError("USAGE", `${message}\n${see()}`);
      warnings.push(message);
    }
  }
  return warnings;
}

/** A flag that takes one value keeps the last. Scripts may rely on that, so it is no error. */
function overridden(flags: Flags, tokens: ReturnType<typeof parse>["tokens"]): string[] {
  return Object.entries(flags).flatMap(([name, last]) => {
    if (typeof last !== "string") return [];
    const isLost = tokens.some(
      (token) => token.kind === "option" && token.name === name && token.value !== last,
    );
    // An engine's settings may hold secrets.
    const kept = name === "engines" ? "the last" : `--${name} ${last}`;
    return isLost ? [`--${name} is given more than once: only ${kept} counts`] : [];
  });
}

function see(): string {
  return `${programName()} --help tells all commands, and COMMAND --help its flags`;
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: FLAGS,
      strict: true,
      allowPositionals: true,
      tokens: true,
    });
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    // Node's advice on dashes in positional arguments leads nowhere here.
    throw new BenchError(
      "USAGE",
      `${text.replace(/\. To specify a positional.*$/s, "")}\n${see()}`,
    );
  }
}
