import { subscribe } from "node:diagnostics_channel";
import { realpathSync } from "node:fs";
import { isAbsolute } from "node:path";
import { BEFORE_THREAD } from "@kvorum/base/node";
import type { Config } from "../../shared/config/config.ts";

/**
 * Changes to the root directory if the working directory is removed, as an old release's may be.
 * Node can't start a thread without one, so snapshots, hashes and logins would fail. A thread that
 * is starting at that very moment still fails. If a path to data or certificates is relative, the
 * directory is kept, since `../data` may still resolve.
 */
export function leaveRemovedDirectory({ member, clientTls, peerTls }: Config): void {
  const files = [clientTls, peerTls].flatMap((tls) => [
    tls.certFile,
    tls.keyFile,
    tls.clientCertFile,
    tls.clientKeyFile,
    tls.trustedCaFile,
    tls.crlFile,
  ]);
  const places = [member.dataDir, member.walDir, ...files];
  if (places.some((place) => place !== undefined && !isAbsolute(place))) return;
  const check = () => {
    try {
      realpathSync.native(".");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") process.chdir("/");
    }
  };
  check();
  subscribe(BEFORE_THREAD, check);
}
