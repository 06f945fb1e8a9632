import { type AuthOptions, Client, type ClientOptions, type TlsOptions } from "@kvorum/client";
import { badArguments, failure } from "../cli/ctl-error.ts";
import type { Flags, FlagValues } from "../cli/flags.ts";
import type { Io } from "../cli/io.ts";
import type { GlobalValues } from "../cli/program.ts";
import { type Verb, type VerbSpec, verb } from "../cli/verb.ts";
import { warn } from "../cli/warn.ts";
import { Display } from "../output/display.ts";
import { discoverEndpoints } from "./discover-endpoints.ts";
import type { globals } from "./globals.ts";
import { readAuth, readTls, refuseMisspeltVariables } from "./security.ts";

export type CtlVerb = Verb<CtlContext>;

/** Makes a verb of kvorumctl. */
export function ctlVerb<F extends Flags>(spec: VerbSpec<CtlContext, F>): CtlVerb {
  return verb<CtlContext, F>({
    ...spec,
    async run(context, invocation) {
      await context.discover();
      await spec.run(context, invocation);
    },
  });
}

/** Makes a verb that contacts no cluster, and so looks none up. */
export function offlineVerb<F extends Flags>(spec: VerbSpec<CtlContext, F>): CtlVerb {
  return verb(spec);
}

/** A client's TLS and authentication settings. */
export interface Security {
  readonly tls: TlsOptions | undefined;
  readonly auth: AuthOptions | undefined;
  /** The flag that names the CA file; "--cacert" if absent. */
  readonly caFlag?: string;
}

/**
 * The context of a kvorumctl verb: the global flags, and the clients and display built from them.
 */
export class CtlContext {
  readonly io: Io;
  readonly flags: FlagValues<typeof globals>;
  readonly #globals: GlobalValues;
  readonly #clients: Client[] = [];
  #discovered: readonly string[] | undefined;
  #display: Display | undefined;
  #shared: Promise<ClientOptions> | undefined;

  constructor(io: Io, given: GlobalValues) {
    this.io = io;
    this.#globals = given;
    // Every global flag has a value of its own type: the program has read it so.
    this.flags = Object.fromEntries(given.values) as unknown as FlagValues<typeof globals>;
  }

  /** @throws CtlError "badFeature" for an unknown format */
  get display(): Display {
    this.#display ??= new Display({
      stdout: this.io.stdout,
      stderr: this.io.stderr,
      format: this.flags["write-out"],
      isHex: this.flags.hex,
    });
    return this.#display;
  }

  /** Looks up the endpoints if --discovery-srv asks for that. @throws CtlError */
  async discover(): Promise<void> {
    if (this.flags["discovery-srv"] === "") return;
    // etcdctl prefers the records, but released versions of this tool use --endpoints.
    if (this.isSet("endpoints")) warn(this.io, "--discovery-srv is ignored: --endpoints is set");
    else this.#discovered = await discoverEndpoints(this.io, this.flags);
  }

  get endpoints(): readonly string[] {
    return this.#discovered ?? this.flags.endpoints.map((endpoint) => endpoint.trim());
  }

  get timeoutMs(): number {
    return this.flags["command-timeout"];
  }

  /** For a call whose time grows with the store: it has no limit unless the flag sets one. */
  get wholeStoreTimeoutMs(): number | undefined {
    return this.isSet("command-timeout") ? this.timeoutMs : undefined;
  }

  /** Whether the flag stands on the command line or in the environment. */
  isSet(name: keyof typeof globals): boolean {
    return this.#globals.isSet(name);
  }

  /** A client of the endpoints, closed when the command ends. @throws CtlError */
  async client(
    endpoints: readonly string[] = this.endpoints,
    defaults: Pick<ClientOptions, "receiveBytesMax"> = {},
  ): Promise<Client> {
    return this.#open({ ...defaults, ...(await this.clientOptions()), endpoints });
  }

  /** What the clients of this cluster are made with, but for their endpoints. @throws CtlError */
  clientOptions(): Promise<ClientOptions> {
    this.#shared ??= this.#security().then((security) => this.#clientOptions(security));
    return this.#shared;
  }

  /** A client of another cluster, with its own security. @throws CtlError */
  clientOf(endpoint: string, security: Security): Promise<Client> {
    return this.#open({ ...this.#clientOptions(security), endpoints: [endpoint] });
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  async #open(options: ClientOptions): Promise<Client> {
    let client: Client;
    try {
      client = new Client(options);
    } catch (cause) {
      throw failure("badArguments", cause);
    }
    this.#clients.push(client);
    if (options.auth === undefined || "token" in options.auth) return client;
    try {
      await client.authenticate({ timeoutMs: this.flags["dial-timeout"] || undefined });
    } catch (cause) {
      throw failure("badConnection", cause);
    }
    return client;
  }

  #clientOptions({ tls, auth, caFlag = "--cacert" }: Security): ClientOptions {
    const { flags } = this;
    return {
      endpoints: this.endpoints,
      dialTimeoutMs: flags["dial-timeout"],
      keepaliveTimeMs: flags["keepalive-time"],
      keepaliveTimeoutMs: flags["keepalive-timeout"],
      caAdvice: `give its CA with ${caFlag}`,
      onWarning: (text) => warn(this.io, text),
      ...(flags["max-request-bytes"] > 0 ? { sendBytesMax: flags["max-request-bytes"] } : {}),
      ...(flags["max-recv-bytes"] > 0 ? { receiveBytesMax: flags["max-recv-bytes"] } : {}),
      ...(tls === undefined ? {} : { tls }),
      ...(auth === undefined ? {} : { auth }),
    };
  }

  async #security(): Promise<Security> {
    // An unknown format is reported before anything is sent.
    void this.display;
    refuseMisspeltVariables(this.io.env, this.flags, this.endpoints);
    return { tls: await this.#tls(), auth: await this.#auth() };
  }

  async #tls(): Promise<TlsOptions | undefined> {
    const { flags } = this;
    for (const name of ["cert", "key", "cacert"] as const) {
      if (flags[name] === "" && this.isSet(name)) {
        throw badArguments(`empty string is passed to --${name} option`);
      }
    }
    // Whoever types --insecure-skip-tls-verify gives up the CA of a shell's profile on purpose.
    const { isOnCommandLine } = this.#globals;
    const skipsVerify = flags["insecure-skip-tls-verify"];
    const dropsCa =
      skipsVerify && isOnCommandLine("insecure-skip-tls-verify") && !isOnCommandLine("cacert");
    const tls = await readTls({
      cert: flags.cert,
      key: flags.key,
      cacert: dropsCa ? "" : flags.cacert,
      insecureTransport: flags["insecure-transport"],
      insecureSkipVerify: skipsVerify,
      endpoints: this.endpoints,
      prefix: "--",
    });
    if (this.#discovered === undefined || flags["insecure-discovery"]) return tls;
    // A forged record could name any host, so the certificate must be for the domain itself.
    return { ...tls, serverName: flags["discovery-srv"] };
  }

  async #auth(): Promise<AuthOptions | undefined> {
    const { user, "auth-jwt-token": token } = this.flags;
    // A script may export the password once, and name the user only where it needs one.
    const isSpare = user === "" && !this.#globals.isOnCommandLine("password");
    const password = isSpare ? "" : this.flags.password;
    if (token !== "" && (user !== "" || password !== "")) {
      const idle = user === "" ? "--password" : "--user";
      throw badArguments(`${idle} would have no effect with --auth-jwt-token: remove one of them`);
    }
    if (token !== "") return { token };
    return readAuth(this.io, { user, password, prompt: "Password: " });
  }
}
