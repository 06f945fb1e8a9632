import { resolve } from "node:path";
import { parseArgs } from "node:util";

export interface ClusterSettings {
  /** One for each member; undefined keeps the engine of its data. */
  readonly engines: readonly (string | undefined)[];
  readonly basePort: number | undefined;
  readonly dataDir: string;
  /** The arguments that every member gets. */
  readonly memberArgs: readonly string[];
}

const SIZES = [1, 3, 5];
const PORT_MAX = 65_535;
const USAGE = `Usage: kvorum cluster [options] [flags of kvorum for every member]
  --backends A,B,…  storage engines: one for all, or one for each member. Existing data are
                    converted (default: each member's own engine, and lmdb for a new one)
  --backend A       one engine for all; it overrides --backends
  --size N          members: ${SIZES.join(", ")} (default 3)
  --data-dir DIR    one directory a member is made in it (default kvorum-cluster.etcd)
  --base-port N     ports N, N+1, …, two a member; 0 takes free ones (default 2379, 2380,
                    22379, 22380, 32379, 32380, …)
`;

const OPTIONS = {
  backends: { type: "string" },
  backend: { type: "string" },
  size: { type: "string" },
  "data-dir": { type: "string" },
  "base-port": { type: "string" },
  help: { type: "boolean", short: "h" },
} as const;

type Values = Partial<Record<keyof typeof OPTIONS, string>>;

/** Reads the arguments of `kvorum cluster`. It ends the process after the help or a mistake. */
export function readClusterSettings(args: readonly string[]): ClusterSettings {
  const { values, memberArgs } = splitArguments(args);
  if ("help" in values) {
    process.stdout.write(USAGE);
    process.exit(0);
  }
  const size = Number(values.size ?? 3);
  if (!SIZES.includes(size)) fail(`--size must be one of ${SIZES.join(", ")}, not ${values.size}`);
  const { backend, backends } = values;
  if (backend && backends !== undefined && backends !== backend) {
    process.stderr.write("warning: --backends is ignored because --backend is also given\n");
  }
  const named = backend ? [backend] : (backends?.split(",").filter(Boolean) ?? [undefined]);
  if (named.length !== 1 && named.length !== size) {
    fail(`--backends names ${named.length} engines for ${size} members`);
  }
  const basePort = values["base-port"] === undefined ? undefined : Number(values["base-port"]);
  const basePortMax = PORT_MAX + 1 - 2 * size;
  const isPort = (port: number) => Number.isInteger(port) && port >= 0 && port <= basePortMax;
  if (basePort !== undefined && !isPort(basePort)) {
    fail(`--base-port must be a number from 0 to ${basePortMax}, not ${values["base-port"]}`);
  }
  const engines = Array.from({ length: size }, (_, i) => named[i] ?? named[0]);
  const dataDir = resolve(values["data-dir"] ?? "kvorum-cluster.etcd");
  return { engines, basePort, dataDir, memberArgs };
}

/** Whether the user says how to log. A launcher's own flag would clash with a variable. */
export function isLogSet(args: readonly string[], env: NodeJS.ProcessEnv): boolean {
  if (args.some((arg) => /^--?log-(level|format|outputs)/.test(arg))) return true;
  return ["LEVEL", "FORMAT", "OUTPUTS"].some((name) => env[`ETCD_LOG_${name}`] !== undefined);
}

/** Splits the command line into this command's options and what the members get. */
function splitArguments(args: readonly string[]): { values: Values; memberArgs: string[] } {
  const { tokens } = parseArgs({ args: [...args], options: OPTIONS, strict: false, tokens: true });
  const values: Values = {};
  const own = new Set<number>();
  for (const token of tokens) {
    if (token.kind === "option-terminator") own.add(token.index);
    if (token.kind !== "option" || !Object.hasOwn(OPTIONS, token.name)) continue;
    own.add(token.index);
    values[token.name as keyof Values] = token.value ?? "";
    if (token.name === "help" || token.inlineValue) continue;
    if (token.value?.startsWith("--") ?? true) fail(`${token.rawName} needs a value`);
    own.add(token.index + 1);
  }
  return { values, memberArgs: args.filter((_, index) => !own.has(index)) };
}

function fail(message: string): never {
  process.stderr.write(`${message}\n\n${USAGE}`);
  process.exit(2);
}
