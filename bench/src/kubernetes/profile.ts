import { BenchError } from "../bench-error.ts";

/** The cluster whose API server makes the load. */
export interface Profile {
  readonly nodes: number;
  readonly pods: number;
  readonly podBytes: number;
  /** Calls at a time. */
  readonly workers: number;
  /** Watches that follow all pods while these are updated. */
  readonly watchers: number;
  /** Calls a second of the steady phase, renewals of the nodes' leases among them. */
  readonly ratePerSecond: number;
  /** Length of the steady phase. */
  readonly seconds: number;
}

/** `large` is as large as Kubernetes supports: 5,000 nodes with 150,000 pods. */
export const PROFILES = {
  quick: {
    nodes: 20,
    pods: 1000,
    podBytes: 2048,
    workers: 10,
    watchers: 10,
    ratePerSecond: 200,
    seconds: 3,
  },
  small: {
    nodes: 200,
    pods: 20_000,
    podBytes: 2048,
    workers: 50,
    watchers: 200,
    ratePerSecond: 1000,
    seconds: 15,
  },
  large: {
    nodes: 5000,
    pods: 150_000,
    podBytes: 2048,
    workers: 200,
    watchers: 200,
    ratePerSecond: 2000,
    seconds: 30,
  },
} as const satisfies Record<string, Profile>;

export type ProfileName = keyof typeof PROFILES;

/** How often a kubelet renews the lease of its node; as in steady.go. */
const RENEW_SECONDS = 10;
/** A value begins with the number of its object. */
const POD_BYTES_MIN = 64;
const POD_BYTES_MAX = 1024 * 1024;

/** @throws BenchError "USAGE" */
export function findProfile(name: string): Profile {
  if (Object.hasOwn(PROFILES, name)) return PROFILES[name as ProfileName];
  const known = Object.keys(PROFILES).join(", ");
  throw new BenchError("USAGE", `--profile ${name}: there are ${known}`);
}

/** @throws BenchError "USAGE" */
export function checkProfile(profile: Profile): Profile {
  const whole: readonly (readonly [flag: string, value: number, min: number, max: number])[] = [
    ["nodes", profile.nodes, 1, 1_000_000],
    ["pods", profile.pods, 1, 10_000_000],
    ["workers", profile.workers, 1, 10_000],
    ["watchers", profile.watchers, 1, 10_000],
    ["value-size", profile.podBytes, POD_BYTES_MIN, POD_BYTES_MAX],
  ];
  for (const [flag, value, min, max] of whole) {
    if (Number.isInteger(value) && value >= min && value <= max) continue;
    throw new BenchError("USAGE", `--${flag} ${value}: must be from ${min} to ${max}`);
  }
  if (!(profile.seconds > 0)) throw new BenchError("USAGE", "--seconds must be above 0");
  const renewals = profile.nodes / RENEW_SECONDS;
  if (profile.ratePerSecond > renewals) return profile;
  throw new BenchError(
    "USAGE",
    `--rate ${profile.ratePerSecond}: ${profile.nodes} nodes alone renew ${renewals} leases a second`,
  );
}
