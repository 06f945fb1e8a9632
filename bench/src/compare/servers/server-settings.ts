import { BenchError } from "../../bench-error.ts";

/** Variables that name a member's files, addresses and cluster. */
const PLACES = /^(ETCD|KVORUM)_(NAME$|INITIAL_CLUSTER|DISCOVERY|LOG_OUTPUTS|.*_(FILE|DIR|URLS)$)/;

/** Variables that configure a server, Node.js, Go's runtime or the C library. */
const SETTINGS =
  /^(ETCD_|KVORUM_(?!TEST|SEED)|NODE_OPTIONS$|UV_|MALLOC_|LD_PRELOAD$|GO(GC|MAXPROCS|MEMLIMIT|DEBUG)$)/;

/**
 * Drops the `PLACES` variables: if the user has set them for a member of their own, a server of the
 * bench would start on that member's data.
 */
export function withoutPlaces(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !PLACES.test(name)));
}

/** "NAME=value" of each variable that can change what a server of the bench does. */
export function settingVariables(env: NodeJS.ProcessEnv = process.env): string[] {
  return Object.entries(withoutPlaces(env))
    .filter(([name, value]) => SETTINGS.test(name) && value)
    .map(([name, value]) => shownSetting(`${name}=${value}`))
    .sort();
}

/** "NAME=value", without the value if it may be a credential, a URL or an engine's settings. */
export function shownSetting(setting: string): string {
  const mayBeSecret = /^[^=]*((password|secret|credential)[^=]*|token|key|user)=|=.*(:\/\/|[?@])/is;
  return mayBeSecret.test(setting) ? setting.replace(/=.*/s, "=(hidden)") : setting;
}

/** The bench sets these for every server. */
const OWN_FLAGS = /^(backend|log-level)$/;

/**
 * Splits a contender, "lmdb --cache-bytes=1", into what is run and its server flags, each of which
 * becomes "--name" or "--name=value".
 * @throws BenchError "USAGE"
 */
export function splitContender(text: string): [program: string, flags: string[]] {
  const [program = "", ...typed] = text.trim().split(/\s+(?=--)/);
  const flags = typed.map((flag) => flag.replace(/^([^=\s]+)\s+/, "$1=").replaceAll("%2C", ","));
  for (const flag of flags) {
    const name = flag.slice("--".length).split("=")[0]!;
    if (OWN_FLAGS.test(name) || PLACES.test(`ETCD_${name.toUpperCase().replaceAll("-", "_")}`)) {
      const why = "the bench chooses each server's engine, files, addresses and logging";
      throw new BenchError("USAGE", `--${name} can't be a contender's flag: ${why}`);
    }
  }
  return [program, flags];
}
