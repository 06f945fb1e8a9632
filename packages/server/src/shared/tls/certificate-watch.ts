import type { kvorumpb } from "@kvorum/api";
import type { Clock, Timer } from "@kvorum/base";
import { parseCertificates } from "@kvorum/base/node";
import type { Config } from "../config/config.ts";
import { usesTls } from "../config/listen-url.ts";
import type { Logger } from "../observe/logger.ts";
import { checkedContext } from "./checked-context.ts";
import { readAuthorities, readPemFile, WatchedFiles } from "./watched-files.ts";

/**
 * A certificate is expiring once less than this fraction of its lifetime is left, so one that is
 * renewed in time is never reported, however short its life. The alert has the same figures.
 */
const EXPIRING_FRACTION = 0.1;
/** But no earlier than this before its end, since its start date may lie long before its issue. */
const EXPIRING_MS_MAX = 90 * 86_400_000;
const CHECK_MS = 10_000;
const REMINDER_MS = 3_600_000;

type Loaded = Omit<kvorumpb.Certificate, "isExpiring">;

/** A file with the flag that names it. */
type Named = readonly [flag: string, path: string | undefined];

/** The files that a listener or the dialer loads together, and the certificates last loaded. */
interface FileSet {
  readonly cert: Named;
  readonly keyFile: string | undefined;
  readonly ca: Named;
  readonly watched: WatchedFiles;
  loaded: readonly Loaded[];
}

export interface CertificateWatchOptions {
  readonly config: Pick<Config, "clientTls" | "peerTls" | "listen" | "clustering">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Follows the certificates and CAs in use, and warns of those that expire soon or have expired. */
export class CertificateWatch {
  readonly #options: CertificateWatchOptions;
  readonly #sets: readonly FileSet[];
  readonly #timer: Timer | undefined;
  /** When each warning was last logged. */
  #loggedMs = new Map<string, number>();

  constructor(options: CertificateWatchOptions) {
    this.#options = options;
    this.#sets = fileSetsOf(options.config);
    if (this.#sets.length > 0) this.#timer = options.clock.every(CHECK_MS, () => this.#warn());
    this.#warn();
  }

  /** Those that a new connection would use. */
  list(): kvorumpb.Certificate[] {
    const nowMs = this.#options.clock.wallMs();
    for (const set of this.#sets) this.#reload(set);
    const all = this.#sets.flatMap(({ loaded }) => loaded);
    return [...new Map(all.map((one) => [`${one.flag} ${one.position}`, one])).values()].map(
      (one) => {
        const lifetimeMs = one.notAfterMs - one.notBeforeMs;
        const noticeMs = Math.min(EXPIRING_FRACTION * lifetimeMs, EXPIRING_MS_MAX);
        return { ...one, isExpiring: one.notAfterMs - nowMs < noticeMs };
      },
    );
  }

  stop(): void {
    this.#timer?.clear();
  }

  #reload(set: FileSet): void {
    const { cert, keyFile, ca, watched } = set;
    try {
      if (!watched.haveChanged()) return;
      const pair = cert[1] !== undefined &&
        keyFile !== undefined && {
          cert: readPemFile(cert[1], "certificate"),
          key: readPemFile(keyFile, "private key"),
        };
      checkedContext({ ...pair, ca: readAuthorities(ca[1], undefined).ca }, []);
      set.loaded = [cert, ca].flatMap(certificatesOf);
    } catch (error) {
      watched.forget();
      // The listener or the dialer keeps the old files too, and warns at its next connection.
      this.#options.logger.debug("the certificate files can't be used", { error });
    }
  }

  #warn(): void {
    const { clock, logger } = this.#options;
    const logged = new Map<string, number>();
    for (const { flag, path, position, subject, notAfterMs, isExpiring } of this.list()) {
      if (!isExpiring) continue;
      const hasExpired = notAfterMs < clock.wallMs();
      const key = `${flag} ${position} ${notAfterMs} ${hasExpired}`;
      const lastMs = this.#loggedMs.get(key) ?? Number.NEGATIVE_INFINITY;
      const isDue = clock.nowMs() - lastMs >= REMINDER_MS;
      logged.set(key, isDue ? clock.nowMs() : lastMs);
      if (!isDue) continue;
      const fields = { flag, path, subject, "not-after": new Date(notAfterMs).toISOString() };
      if (hasExpired) logger.error("a certificate has expired; replace it in its file", fields);
      else logger.warn("a certificate expires soon; replace it in its file", fields);
    }
    this.#loggedMs = logged;
  }
}

function fileSetsOf(config: CertificateWatchOptions["config"]): FileSet[] {
  const { clientTls: client, peerTls: peer, listen, clustering } = config;
  const sets: FileSet[] = [];
  const add = (cert: Named, keyFile: string | undefined, ca: Named) =>
    sets.push({
      cert,
      keyFile,
      ca,
      watched: new WatchedFiles([cert[1], keyFile, ca[1]], { autoTls: cert[0] === "auto-tls" }),
      loaded: [],
    });
  if ([...listen.clientUrls, ...listen.clientHttpUrls, ...listen.metricsUrls].some(usesTls)) {
    const flag = client.autoTls ? "auto-tls" : "cert-file";
    add([flag, client.certFile], client.keyFile, ["trusted-ca-file", client.trustedCaFile]);
  }
  // With --peer-auto-tls nobody verifies a certificate, so its end changes nothing.
  if (peer.autoTls || ![...listen.peerUrls, ...clustering.advertisePeerUrls].some(usesTls))
    return sets;
  const ca: Named = ["peer-trusted-ca-file", peer.trustedCaFile];
  add(["peer-cert-file", peer.certFile], peer.keyFile, ca);
  if (peer.clientCertFile !== undefined)
    add(["peer-client-cert-file", peer.clientCertFile], peer.clientKeyFile, ca);
  return sets;
}

function certificatesOf([flag, path]: Named): Loaded[] {
  if (path === undefined) return [];
  return parseCertificates(readPemFile(path, "certificate")).map((certificate, i) => ({
    flag,
    path,
    position: i + 1,
    // A certificate with alternative names may have no subject.
    subject: certificate.subject?.replaceAll("\n", ", ") ?? "",
    notBeforeMs: certificate.validFromDate.getTime(),
    notAfterMs: certificate.validToDate.getTime(),
  }));
}
