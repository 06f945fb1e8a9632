import { dirname, join, resolve } from "node:path";
import type { DirectoryLock } from "@kvorum/backends";
import { type Clock, type FileSystem, syncPath } from "@kvorum/base";
import type { TlsConfig } from "../config/config.ts";
import type { ListenUrl } from "../config/listen-url.ts";
import type { Logger } from "../observe/logger.ts";
import { generateCertificate } from "./generate-certificate.ts";

export interface AutoTlsOptions {
  readonly config: TlsConfig;
  readonly endpoint: "client" | "peer";
  readonly dataDir: string;
  /** The hosts of these stand in a new certificate. */
  readonly listenUrls: readonly ListenUrl[];
  readonly fs: FileSystem;
  /** Keeps another start on this data directory from making a pair at the same time. */
  readonly lock: (directory: string) => Promise<DirectoryLock>;
  readonly clock: Clock;
  readonly logger: Logger;
}

const DAY_MS = 86_400_000;
const YEAR_DAYS = 365;

/**
 * Applies `--auto-tls` or `--peer-auto-tls` to the configuration. If the flag is set and no
 * certificate files are given, a generated pair is used. It is made once and kept, even if expired:
 *
 *   <data-dir>/fixtures/client/cert.pem, key.pem
 *   <data-dir>/fixtures/peer/cert.pem, key.pem
 *
 * @returns the configuration to use; its `autoTls` says whether the certificate is a generated one
 * @throws Error when the pair can't be made; FileSystem's errors; what `lock` throws
 */
export async function settleAutoTls(options: AutoTlsOptions): Promise<TlsConfig> {
  const { config, endpoint, dataDir, fs, logger } = options;
  if (!config.autoTls) return config;
  if (config.certFile !== undefined || config.keyFile !== undefined) {
    logger.warn(`ignoring ${endpoint} auto TLS since certs given`);
    return { ...config, autoTls: false };
  }
  if (config.selfSignedValidityYears === 0) {
    const message = "selfSignedCertValidity is invalid,it should be greater than 0";
    logger.warn("cannot generate cert", { error: message });
    throw new Error(message);
  }
  const directory = resolve(dataDir, "fixtures", endpoint);
  const certFile = join(directory, "cert.pem");
  const keyFile = join(directory, "key.pem");
  await fs.makeDirectory(directory);
  const isWhole = async () =>
    (await fs.stat(certFile)) !== undefined && (await fs.stat(keyFile)) !== undefined;
  if (!(await isWhole())) {
    const held = await options.lock(dirname(directory));
    try {
      if (!(await isWhole())) await makePair(options, { certFile, keyFile });
    } finally {
      await held.release();
    }
  }
  return { ...config, certFile, keyFile, clientCertFile: certFile, clientKeyFile: keyFile };
}

async function makePair(
  { config, listenUrls, fs, clock, logger }: AutoTlsOptions,
  { certFile, keyFile }: { readonly certFile: string; readonly keyFile: string },
): Promise<void> {
  const nowMs = clock.wallMs();
  const notAfter = new Date(nowMs + config.selfSignedValidityYears * YEAR_DAYS * DAY_MS);
  if (Number.isNaN(notAfter.getTime())) {
    throw new Error(`--self-signed-cert-validity=${config.selfSignedValidityYears} is too long`);
  }
  logger.warn("automatically generate certificates", {
    "certificate-validity-bound-not-after": notAfter.toISOString(),
  });
  const { certificate, key } = await generateCertificate({
    hosts: hostsOf(listenUrls),
    notBefore: new Date(nowMs),
    notAfter,
  });
  // Remove an old key first: a crash between the two writes would leave it with the new certificate
  // for good.
  if ((await fs.stat(keyFile)) !== undefined) {
    await fs.remove(keyFile);
    await fs.syncDirectory(dirname(keyFile));
  }
  await place(fs, certFile, certificate);
  logger.info("created cert file", { path: certFile });
  await place(fs, keyFile, key);
  logger.info("created key file", { path: keyFile });
}

/** Writes atomically: every later start would mistake a partial file for a complete one. */
async function place(fs: FileSystem, path: string, bytes: Buffer): Promise<void> {
  const temporary = `${path}.tmp`;
  await fs.writeFile(temporary, bytes);
  await fs.rename(temporary, path);
  await syncPath(fs, path);
}

/** A Unix socket has no host. With only Unix sockets, the certificate names localhost. */
function hostsOf(urls: readonly ListenUrl[]): readonly string[] {
  const hosts = urls.filter(({ scheme }) => !scheme.startsWith("unix")).map(({ host }) => host);
  return hosts.length === 0 ? ["localhost"] : [...new Set(hosts)];
}
