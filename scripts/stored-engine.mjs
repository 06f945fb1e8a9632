import { readFileSync } from "node:fs";
import { join } from "node:path";

/** The engine of a member's data directory, whose library a start needs even without --backend. */
export function storedEngine(dataDir) {
  try {
    const { engine } = JSON.parse(readFileSync(join(dataDir, "member", "engine.json"), "utf8"));
    return typeof engine === "string" ? engine : "";
  } catch {
    // The directory is new, or the member will say what is wrong with it.
    return "";
  }
}

/** The data directory that a member with these arguments and variables uses. */
export function dataDirOf(args, env) {
  const setting = (flag, variable) => {
    const at = args.findLastIndex((arg) => new RegExp(`^--?${flag}(=|$)`).test(arg));
    if (at < 0) return env[variable];
    return args[at].includes("=") ? args[at].slice(args[at].indexOf("=") + 1) : args[at + 1];
  };
  return (
    setting("data-dir", "ETCD_DATA_DIR") || `${setting("name", "ETCD_NAME") || "default"}.etcd`
  );
}
