import { BenchError } from "../bench-error.ts";
import type { TlsOptions } from "../wire/transport.ts";
import type { Distribution } from "./distributions.ts";
import { KEY_BYTES_MIN } from "./key-space.ts";

/** What a load does to a server: its width, its length and its data. */
export interface LoadOptions {
  /** "host:port" each; connections go round them. */
  readonly endpoints: readonly string[];
  readonly tls: TlsOptions | undefined;
  /** Who logs in at servers that somebody else runs, and the token that they gave. */
  readonly user?: User | undefined;
  readonly token?: string | undefined;
  /** Set for such servers, since a proxy before them may retire connections. */
  readonly followsGoaway?: boolean;
  /** How long a server may owe a response, where that differs from the default. */
  readonly silenceMsMax?: number | undefined;
  readonly connections: number;
  /** Calls at a time on each connection. */
  readonly streams: number;
  /** Calls a second of an open loop; undefined is a closed loop. */
  readonly ratePerSecond: number | undefined;
  readonly warmupSeconds: number;
  readonly seconds: number;
  readonly keyCount: number;
  readonly keyBytes: number;
  /** The size of a value, or the mean of `valueRange`. */
  readonly valueBytes: number;
  /** Set where the sizes of values are spread evenly between these bounds, which both occur. */
  readonly valueRange?: readonly [bytesMin: number, bytesMax: number] | undefined;
  /** How much of a value can't be compressed, 0 to 1. */
  readonly entropy: number;
  /** Undefined leaves it to the workload; most choose their keys uniformly. */
  readonly distribution?: Distribution | undefined;
  readonly seed: number;
  /** Generator processes that share the connections, for a server that one can't keep busy. */
  readonly processes: number;
}

export interface User {
  readonly name: string;
  readonly password: string;
}

export const DEFAULT_LOAD: Omit<LoadOptions, "endpoints"> = {
  tls: undefined,
  connections: 20,
  streams: 50,
  ratePerSecond: undefined,
  warmupSeconds: 1,
  seconds: 3,
  keyCount: 100_000,
  keyBytes: 16,
  valueBytes: 256,
  entropy: 1,
  seed: 1,
  processes: 1,
};

/** The size of values as `--value-size` takes it: 256, or "100-10000". */
export function valueSizeOf(load: Pick<LoadOptions, "valueBytes" | "valueRange">): number | string {
  return load.valueRange?.join("-") ?? load.valueBytes;
}

/** The largest value that fits etcd's request limit of 1.5 MiB with its key. */
const VALUE_BYTES_MAX = 1024 * 1024;

/** @throws BenchError "USAGE" */
export function checkLoadOptions(options: LoadOptions): LoadOptions {
  const whole: readonly (readonly [name: string, value: number, min: number, max: number])[] = [
    ["connections", options.connections, 1, 10_000],
    ["streams", options.streams, 1, 100_000],
    ["processes", options.processes, 1, Math.min(64, options.connections)],
    ["keys", options.keyCount, 1, 1_000_000_000],
    ["key-size", options.keyBytes, KEY_BYTES_MIN, 4096],
    ["value-size", options.valueRange?.[1] ?? options.valueBytes, 0, VALUE_BYTES_MAX],
    ["seed", options.seed, 0, 2 ** 32 - 1],
  ];
  for (const [name, value, min, max] of whole) {
    if (!Number.isInteger(value) || value < min || value > max) {
      throw new BenchError("USAGE", `--${name} ${value}: must be from ${min} to ${max}`);
    }
  }
  const { ratePerSecond } = options;
  if (ratePerSecond !== undefined && !(ratePerSecond > 0)) {
    throw new BenchError("USAGE", `--rate ${ratePerSecond}: must be above 0`);
  }
  const { warmupSeconds, seconds, entropy } = options;
  if (!(warmupSeconds >= 0)) {
    throw new BenchError("USAGE", `--warmup ${warmupSeconds}: must not be below 0`);
  }
  if (!(seconds > 0)) throw new BenchError("USAGE", `--seconds ${seconds}: must be above 0`);
  if (!(entropy >= 0 && entropy <= 1)) {
    throw new BenchError("USAGE", `--entropy ${entropy}: must be from 0 to 1`);
  }
  if (options.endpoints.length === 0) throw new BenchError("USAGE", "no endpoint was given");
  return options;
}
