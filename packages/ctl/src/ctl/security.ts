import { editsBetween, isLoopbackHost, lettersOf } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import type { AuthOptions, TlsCertificates, TlsOptions } from "@kvorum/client";
import { badArguments, CtlError } from "../cli/ctl-error.ts";
import type { Io } from "../cli/io.ts";
import { systemText } from "../output/system-text.ts";
import { checkKeyPair, type PemFile, pemOf } from "./check-key-pair.ts";

/** The TLS flags; an empty path means that none was given. */
export interface TlsFlags {
  readonly cert: string;
  readonly key: string;
  readonly cacert: string;
  readonly insecureTransport: boolean;
  readonly insecureSkipVerify: boolean;
  /** Those that the flags are for. */
  readonly endpoints: readonly string[];
  /** What the flags' names begin with, for messages. */
  readonly prefix: "--" | "--dest-";
}

/**
 * Undefined without TLS. The files are read now, and again for each connection, so that a
 * long-running command picks up renewed ones.
 * @throws CtlError "badArguments"
 */
export async function readTls(flags: TlsFlags): Promise<TlsOptions | undefined> {
  const names = [flags.cert, flags.key, flags.cacert];
  const asked = tlsFlagOf(flags);
  // Skipping the verification turns TLS on for an endpoint without a scheme, but asks for nothing.
  const isNeeded =
    asked !== undefined || (flags.insecureSkipVerify && !flags.endpoints.every(isPlain));
  if (!isNeeded) return undefined;
  if (asked !== undefined && flags.endpoints.some(isExposed)) {
    const remedy = "write https://, or remove the flag or its variable";
    throw badArguments(
      `${flags.prefix}${asked} would have no effect on an http:// endpoint: ${remedy}`,
    );
  }
  if (flags.cacert !== "" && flags.insecureSkipVerify) {
    throw badArguments(
      "--cacert would have no effect with --insecure-skip-tls-verify: remove one of them",
    );
  }
  if ((flags.cert === "") !== (flags.key === "")) {
    throw badArguments(
      `KeyFile and CertFile must both be present[key: ${flags.key}, cert: ${flags.cert}]`,
    );
  }
  const files = await Promise.all(names.map(readIfNamed));
  return {
    ...certificatesOf(files),
    reload: async () => certificatesOf(await Promise.all(files.map(readAgain))),
    insecureSkipVerify: flags.insecureSkipVerify,
  };
}

/** The first flag that asks for TLS, without its dashes. */
function tlsFlagOf(flags: TlsFlags): string | undefined {
  const file = (["cacert", "cert", "key"] as const).find((name) => flags[name] !== "");
  return file ?? (flags.insecureTransport ? undefined : "insecure-transport=false");
}

export function isPlain(endpoint: string): boolean {
  return /^http:\/\//i.test(endpoint);
}

/** Whether traffic to the endpoint would leave the machine in clear. */
function isExposed(endpoint: string): boolean {
  const host = URL.canParse(endpoint) ? new URL(endpoint).hostname.replace(/^\[|\]$/g, "") : "";
  return isPlain(endpoint) && !isLoopbackHost(host);
}

/** The names that people give to each protection, without case and separators. */
const SPELLINGS = {
  cacert: /^(tls|ssl|trusted)?ca(cert|crt)?(file)?$/,
  cert: /^(tls|ssl|client)?(cert|crt|certificate)(file)?$/,
  key: /^(tls|ssl|client)?key(file)?$/,
  user: /^user(name)?$/,
  password: /^pass(wd|word)?$/,
  "auth-jwt-token": /^(auth)?(jwt|token|jwttoken)$/,
};

/**
 * Refuses a variable that is a misspelt flag of TLS or authentication, if the command would have
 * used that flag and lacks it. Other unknown variables are a script's own.
 * @throws CtlError "badArguments"
 */
export function refuseMisspeltVariables(
  env: Io["env"],
  flags: Readonly<Record<keyof typeof SPELLINGS, string>>,
  endpoints: readonly string[],
): void {
  const needsTls = endpoints.some((endpoint) => !isPlain(endpoint) || isExposed(endpoint));
  const hasLogin = flags.user !== "" || flags["auth-jwt-token"] !== "";
  const lacking = [
    ...(needsTls ? (["cacert", "cert", "key"] as const) : []),
    ...(hasLogin ? [] : (["user", "password", "auth-jwt-token"] as const)),
  ].filter((flag) => flags[flag] === "");
  for (const [variable, text] of Object.entries(env)) {
    const [, prefix, name] = /^(ETCDCTL|KVORUMCTL)_(.+)$/.exec(variable) ?? [];
    if (name === undefined || !text) continue;
    const meant = lacking.find((flag) => isSpellingOf(flag, lettersOf(name)));
    if (meant === undefined) continue;
    const remedy = `set ${prefix}_${meant.toUpperCase().replaceAll("-", "_")} instead, or unset it`;
    throw badArguments(`${variable} would have no effect: ${remedy}`);
  }
}

function isSpellingOf(flag: keyof typeof SPELLINGS, letters: string): boolean {
  // A plural, as in ETCDCTL_CERTS, is no typo.
  const isTypo = letters !== `${flag}s` && editsBetween(letters, lettersOf(flag)) === 1;
  return isTypo || SPELLINGS[flag].test(letters);
}

function certificatesOf([certFile, keyFile, caFile]: readonly (
  | NamedFile
  | undefined
)[]): TlsCertificates {
  const cert = certFile && pemOf(certFile, "certificate");
  const key = keyFile && pemOf(keyFile, "key");
  const ca = caFile && pemOf(caFile, "certificate");
  if (cert !== undefined && key !== undefined) checkKeyPair(cert, key);
  return {
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
  };
}

/**
 * `user` is `name[:password]`. Prompts for the password if none is given.
 * @throws CtlError "badArguments" for a password without a user
 */
export async function readAuth(
  io: Io,
  given: { readonly user: string; readonly password: string; readonly prompt: string },
): Promise<AuthOptions | undefined> {
  const { user, password } = given;
  if (user === "" && password !== "") {
    throw badArguments("a password is given without a user: name the user, or remove the password");
  }
  if (user === "") return undefined;
  if (password !== "") return { username: user, password };
  const colon = user.indexOf(":");
  if (colon >= 0) return { username: user.slice(0, colon), password: user.slice(colon + 1) };
  return { username: user, password: await io.askSecret(given.prompt) };
}

interface NamedFile extends PemFile {
  /** It can be read only once, like `<(command)` or /dev/stdin. */
  readonly isPipe: boolean;
}

async function readAgain(file: NamedFile | undefined): Promise<NamedFile | undefined> {
  return file === undefined || file.isPipe ? file : readIfNamed(file.path);
}

async function readIfNamed(path: string): Promise<NamedFile | undefined> {
  if (path === "") return undefined;
  try {
    const isPipe =
      /^\/dev\/(stdin$|fd\/)/.test(path) || (await nodeFileSystem.stat(path))?.isSpecial;
    return { path, bytes: await nodeFileSystem.readFile(path), isPipe: isPipe ?? false };
  } catch (cause) {
    throw new CtlError("badArguments", `open ${path}: ${systemText(cause)}`, { cause });
  }
}
