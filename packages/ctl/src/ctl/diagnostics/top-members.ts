import {
  Client,
  ClientError,
  type ClientOptions,
  type Member,
  type TrafficResponse,
} from "@kvorum/client";
import { errorText, failure } from "../../cli/ctl-error.ts";

type Outcome =
  | { readonly state: "ok"; readonly traffic: TrafficResponse }
  /** etcd, or a release of Kvorum without the Diagnostics service. */
  | { readonly state: "etcd" }
  | { readonly state: "error"; readonly error: string };

type Asked = Outcome & { readonly endpoint: string };

/** One member's response. Its name and id are unknown if no member gave the member list. */
export type MemberTraffic = Asked & { readonly name: string; readonly id: bigint | undefined };

export interface PollOptions {
  readonly limit: number;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * Asks every member of a cluster for its traffic. The given endpoints come first: behind a tunnel
 * or NAT, the URLs that the members advertise may not work. The other members are asked at those.
 */
export class TrafficPoller {
  readonly #clientOptions: ClientOptions;
  readonly #options: PollOptions;
  /** By their endpoints. Each keeps its connection and its login between polls. */
  readonly #clients = new Map<string, Client>();
  /** The last list that a member gave. */
  #members: readonly Member[] | undefined;

  constructor(clientOptions: ClientOptions, options: PollOptions) {
    this.#clientOptions = clientOptions;
    this.#options = options;
  }

  /** @throws CtlError if an endpoint is malformed */
  async poll(): Promise<MemberTraffic[]> {
    const { endpoints } = this.#clientOptions;
    const [given, listError] = await Promise.all([
      Promise.all(endpoints.map((endpoint) => this.#ask(this.#client([endpoint]), endpoint))),
      this.#listMembers(this.#client(endpoints)),
    ]);
    if (this.#members === undefined) return withoutList(given, listError);
    const members = this.#members.toSorted((a, b) => a.name.localeCompare(b.name));
    return Promise.all(
      members.map(async (member) => ({
        ...(await this.#askMember(member, given)),
        name: member.name,
        id: member.ID,
      })),
    );
  }

  [Symbol.dispose](): void {
    for (const client of this.#clients.values()) client.close();
  }

  /** @returns why there is no new list */
  async #listMembers(client: Client): Promise<string> {
    const { timeoutMs, signal } = this.#options;
    try {
      this.#members = (await client.diagnostics.members({ timeoutMs, signal })).members;
      return "";
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      return errorText(error);
    }
  }

  async #askMember({ ID, clientURLs }: Member, given: readonly Asked[]): Promise<Asked> {
    const known = given.find((asked) => idOf(asked) === ID);
    if (known !== undefined) return known;
    let last: Asked = { state: "error", endpoint: "", error: "it has published no client URL" };
    for (const url of clientURLs) {
      last = given.find(({ endpoint }) => isSameHost(endpoint, url)) ?? (await this.#askUrl(url));
      if (last.state === "etcd" || idOf(last) === ID) return last;
      if (last.state === "ok")
        last = { state: "error", endpoint: url, error: "another member answers at its URL" };
    }
    return last;
  }

  /** A URL that this client can't use is that member's problem, not the command's. */
  async #askUrl(endpoint: string): Promise<Asked> {
    try {
      return await this.#ask(this.#client([endpoint]), endpoint);
    } catch (error) {
      return { state: "error", endpoint, error: errorText(error) };
    }
  }

  async #ask(client: Client, endpoint: string): Promise<Asked> {
    const { limit, timeoutMs, signal } = this.#options;
    try {
      const traffic = await client.diagnostics.traffic({ limit }, { timeoutMs, signal });
      return { state: "ok", endpoint, traffic };
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.code === "UNIMPLEMENTED") return { state: "etcd", endpoint };
      const needsRoot = error.refusal === "permissionDenied" || error.refusal === "userEmpty";
      const remedy = needsRoot ? "; top needs a --user with the root role" : "";
      return { state: "error", endpoint, error: errorText(error) + remedy };
    }
  }

  #client(endpoints: readonly string[]): Client {
    const key = endpoints.join();
    try {
      return this.#clients.getOrInsertComputed(
        key,
        () => new Client({ ...this.#clientOptions, endpoints }),
      );
    } catch (cause) {
      throw failure("badArguments", cause);
    }
  }
}

/**
 * The endpoints' own responses, each member once. A learner, for one, refuses to list the members.
 */
function withoutList(given: readonly Asked[], error: string): MemberTraffic[] {
  const outcomes = given
    .map((asked) => ({ ...asked, name: "", id: idOf(asked) }))
    .filter(
      ({ id }, i) => id === undefined || given.findIndex((other) => idOf(other) === id) === i,
    );
  if (outcomes.every(({ state }) => state !== "ok")) return outcomes;
  return [
    ...outcomes,
    {
      state: "error",
      endpoint: "",
      name: "other members",
      id: undefined,
      error: `no member list: ${error}`,
    },
  ];
}

function idOf(asked: Asked): bigint | undefined {
  return asked.state === "ok" ? asked.traffic.header.memberId : undefined;
}

function isSameHost(endpoint: string, url: string): boolean {
  return endpoint === url || url.endsWith(`://${endpoint}`);
}
