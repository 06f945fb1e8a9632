import { parseArgs } from "node:util";

/** How to start a thread or a child process. What is absent is inherited. */
export interface NodeStart {
  readonly execArgv?: string[];
  readonly env?: NodeJS.ProcessEnv;
}

const PRELOADS = ["import", "require", "loader", "experimental-loader"];

/**
 * The flags that are passed on. They say where modules are, what is permitted, and what is printed
 * or profiled. A list of those to drop would not do: a thread refuses the flags that belong to the
 * whole process, and a config file or an env file can name further preloads.
 */
const KEPT = {
  switches:
    /^(preserve-symlinks(-main)?|permission|allow-[a-z-]+|no-(addons|warnings|deprecation)|(cpu|heap)-prof)$/,
  withValue: [
    "conditions",
    "experimental-package-map",
    "allow-fs-read",
    "allow-fs-write",
    "disable-warning",
    "cpu-prof-dir",
    "cpu-prof-interval",
    "heap-prof-dir",
  ],
};

/** With Yarn's Plug'n'Play, no module can be found without these preloads. */
const PACKAGE_MANAGER = /\.pnp\.(cjs|loader\.mjs)$/;

/**
 * Starts Kvorum's own code without the preloads of the program around it. A preload expects to run
 * once: it may open a port, or start an agent.
 */
export function withoutPreloads(): NodeStart {
  const { NODE_OPTIONS = "", ...env } = process.env;
  const given = [...wordsOf(NODE_OPTIONS), ...process.execArgv];
  // The permissions come from a config file, and only inheritance keeps them in force.
  if (process.permission !== undefined && !given.includes("--permission")) return {};
  return { execArgv: keptFlags(given, (preload) => PACKAGE_MANAGER.test(preload)), env };
}

/**
 * Starts a user's code, which may need the program's loaders, so all flags are inherited. The
 * exception is `--input-type`, as in `node --input-type=module -e …`: Node then refuses to run a
 * file.
 */
export function withPreloads(): NodeStart {
  const hasInputType = process.execArgv.some((flag) => flag.startsWith("--input-type"));
  return hasInputType ? { execArgv: keptFlags(process.execArgv, () => true) } : {};
}

function keptFlags(given: readonly string[], keepsPreload: (preload: string) => boolean): string[] {
  // Node reads an underscore in a flag's name as a dash.
  const args = given.map((word) => word.replace(/^--[^=]+/, (flag) => flag.replaceAll("_", "-")));
  const type = "string" as const;
  const options = {
    ...Object.fromEntries([...PRELOADS, ...KEPT.withValue].map((name) => [name, { type }])),
    require: { type, short: "r" },
    conditions: { type, short: "C" },
  };
  return parseArgs({ args, options, strict: false, tokens: true }).tokens.flatMap((token) => {
    if (token.kind !== "option") return [];
    const { name, value } = token;
    // A thread refuses V8's flags, and some of them are named like permissions.
    const isKeptSwitch = KEPT.switches.test(name) && process.allowedNodeEnvironmentFlags.has(name);
    if (value === undefined) return isKeptSwitch ? [`--${name}`] : [];
    const isKept = PRELOADS.includes(name) ? keepsPreload(value) : KEPT.withValue.includes(name);
    return isKept ? [`--${name}=${value}`] : [];
  });
}

/** Splits at blanks outside double quotes. Source: ParseNodeOptionsEnvVar in Node. */
function wordsOf(nodeOptions: string): string[] {
  const words = nodeOptions.match(/(?:[^ "]|"(?:\\.|[^"\\])*")+/g) ?? [];
  return words.map((word) =>
    word.replace(/"((?:\\.|[^"\\])*)"/g, (_, quoted: string) => quoted.replace(/\\(.)/g, "$1")),
  );
}
