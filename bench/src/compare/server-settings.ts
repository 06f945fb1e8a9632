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
  const mayBeSecret = /^[^=]*(password|secret|token|key|user|credential)[^=]*=|=.*(:\/\/|[?@])/is;
  return mayBeSecret.test(setting) ? setting.replace(/=.*/s, "=(hidden)") : setting;
}
