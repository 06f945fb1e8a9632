import { hexId, pause } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import {
  Client,
  type ClientOptions,
  type Member,
  type MemberListResponse,
  type SelfCheckResponse,
  type StatusResponse,
} from "@kvorum/client";
import { failure } from "../../../cli/ctl-error.ts";
import { clientUrlsOf } from "../../cluster-endpoints.ts";
import { hasCode } from "../../diagnostics/ask-members.ts";
import {
  isLearnersRefusal,
  type MemberLink,
  reasonOf,
  rethrowRefusedUser,
  verified,
} from "./member-link.ts";

/** What the check has seen of one member. */
export interface Finding {
  readonly member: Member;
  /** An "ok" voter has applied every write that was acknowledged before the check. */
  readonly state: "ok" | "behind" | "unreachable" | "unstarted" | "unknown";
  /** Why the state is not "ok". */
  readonly problem?: string;
  readonly link?: MemberLink;
  readonly status?: StatusResponse | undefined;
  /** Undefined for etcd, which doesn't name its engine. */
  readonly engine?: { readonly name: string; readonly settings: string } | undefined;
  /** Undefined for etcd. */
  readonly selfCheck?: SelfCheckResponse | undefined;
}

export interface Survey {
  readonly clusterId: bigint;
  /** By name. */
  readonly findings: readonly Finding[];
  /** What is wrong apart from single members. */
  readonly problems: readonly string[];
}

/** etcd refuses a token until it has applied the login, which it does later than the leader. */
const LOGIN_SPREAD_MS = 500;
/** A member's self-check may first wait this long for its silent peers. */
const SELF_CHECK_MS = 10_000;

/** Asks all members of a cluster once. Its links work until it is disposed of. */
export class Surveyor implements Disposable {
  readonly #options: ClientOptions;
  readonly #timeoutMs: number;
  readonly #clients: Client[] = [];

  constructor(options: ClientOptions, timeoutMs: number) {
    this.#options = options;
    this.#timeoutMs = timeoutMs;
  }

  /** @returns a text if no endpoint lists the members @throws CtlError if waiting can't help */
  async survey(): Promise<Survey | string> {
    const { endpoints, auth } = this.#options;
    const given = Promise.allSettled(endpoints.map((endpoint) => this.#connect(endpoint)));
    const current = await this.#list({ serializable: false });
    const list = typeof current === "string" ? await this.#list({ serializable: true }) : current;
    if (typeof list === "string") {
      const hint = auth !== undefined && "username" in auth ? " (a login needs a quorum)" : "";
      return `no endpoint lists the members${hint}: ${list}`;
    }
    const { clusterId } = list.header;
    const members = list.members.toSorted((a, b) => a.name.localeCompare(b.name));
    const located = await Promise.all(members.map((member) => this.#locate(member, clusterId)));
    const outcomes = await given;
    rethrowRefusedUser(outcomes.map((one) => one.status === "rejected" && one.reason));
    const links = outcomes.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
    const own = links.filter((link) => link.clusterId === clusterId);
    // Behind a tunnel or NAT, only the given endpoints may work. All members are examined at the
    // same moment, so that their indexes can be compared.
    const findings = await Promise.all(
      located.map((found) => {
        const link = found.link ?? own.find(({ memberId }) => memberId === found.member.ID);
        return link === undefined ? found : this.#examine(found.member, link);
      }),
    );
    const problems = links
      .filter((link) => !own.includes(link))
      .map((link) => `${link.endpoint} belongs to another cluster, ${hexId(link.clusterId)}`);
    if (typeof current === "string")
      problems.push(`no quorum confirms the member list: ${current}`);
    else problems.push(...(await this.#findChange(current)));
    return { clusterId, findings, problems };
  }

  [Symbol.dispose](): void {
    for (const client of this.#clients) client.close();
  }

  /** A joiner that was admitted or promoted during the survey may be in no member's report. */
  async #findChange(before: MemberListResponse): Promise<string[]> {
    const after = await this.#list({ serializable: false });
    if (typeof after === "string") return [`no quorum confirms the member list: ${after}`];
    const rolesOf = ({ members }: MemberListResponse) =>
      members
        .map(({ ID, isLearner }) => `${ID} ${isLearner}`)
        .toSorted()
        .join();
    // Endpoints of different clusters are reported as such.
    const isSame =
      after.header.clusterId !== before.header.clusterId || rolesOf(after) === rolesOf(before);
    return isSame ? [] : ["the members changed during the check"];
  }

  /** The first list that an endpoint gives, or why none does. */
  async #list({ serializable }: { serializable: boolean }): Promise<MemberListResponse | string> {
    const { endpoints } = this.#options;
    const clients = endpoints.map((endpoint) => this.#client([endpoint]));
    const options = { serializable, timeoutMs: this.#timeoutMs };
    try {
      return await Promise.any(clients.map(({ cluster }) => cluster.memberList(options)));
    } catch (all) {
      const { errors } = all as AggregateError;
      rethrowRefusedUser(errors);
      const reasons = errors.map((error, i) => `${endpoints[i]}: ${reasonOf(error)}`).join("; ");
      return reasons + (errors.some(isLearnersRefusal) ? "; give the endpoint of a voter" : "");
    }
  }

  /** Looks for a member at the URLs that it has published. */
  async #locate(member: Member, clusterId: bigint): Promise<Finding> {
    if (member.name === "") {
      const problem = `was added with ${member.peerURLs.join(", ")}, but has never served`;
      return { member, state: "unstarted", problem };
    }
    if (member.clientURLs.length === 0) {
      const why = "it is embedded without a client listener, or has yet to start";
      return { member, state: "unknown", problem: `has no client URL to check it at: ${why}` };
    }
    const reasons: string[] = [];
    for (const url of clientUrlsOf(member, this.#options.tls)) {
      try {
        // A learner refuses logins, but accepts the token of a voter.
        const link = await this.#connect(url, member.isLearner ? this.#options.endpoints : []);
        verified({ clusterId, memberId: member.ID }, { header: link });
        return { member, state: "ok", link };
      } catch (error) {
        if (isLearnersRefusal(error) && member.isLearner) {
          return { member, state: "behind", problem: "has yet to apply this check's login" };
        }
        reasons.push(`${url}: ${reasonOf(error)}`);
      }
    }
    return { member, state: "unreachable", problem: `can't be reached at ${reasons.join("; ")}` };
  }

  async #examine(member: Member, link: MemberLink): Promise<Finding> {
    const { client, endpoint } = link;
    const call = { endpoint, timeoutMs: this.#timeoutMs };
    const errors: unknown[] = [];
    const ask = <Response extends Pick<StatusResponse, "header">>(asked: Promise<Response>) =>
      asked.then((response) => verified(link, response)).catch((error) => void errors.push(error));
    const [status, engine, selfCheck] = await Promise.all([
      ask(client.maintenance.status(call)),
      ask(client.diagnostics.engine(call)),
      ask(client.diagnostics.selfCheck({ endpoint, timeoutMs: this.#timeoutMs + SELF_CHECK_MS })),
      // A member serves a linearizable read only once it has applied all that a quorum has
      // committed. A learner refuses such reads.
      member.isLearner || ask(client.kv.get("health", { timeoutMs: this.#timeoutMs })),
    ]);
    const found = { member, link, status, engine, selfCheck };
    const error = errors.find((one) => !hasCode(one, "UNIMPLEMENTED"));
    rethrowRefusedUser([error]);
    if (status?.leader === 0n) return { ...found, state: "behind", problem: "has no leader" };
    if (error === undefined && status !== undefined) return { ...found, state: "ok" };
    const problem = `is not shown to have caught up: ${reasonOf(error ?? errors[0])}`;
    return { ...found, state: status === undefined ? "unreachable" : "behind", problem };
  }

  /** Finds out who responds at an endpoint. @param others may serve the login */
  async #connect(endpoint: string, others: readonly string[] = []): Promise<MemberLink> {
    const client = this.#client([...new Set([endpoint, ...others])]);
    const timeoutMs = this.#timeoutMs;
    await client.authenticate({ timeoutMs });
    if (others.length > 0 && this.#options.auth) await pause(nodeClock, LOGIN_SPREAD_MS);
    const { header } = await client.maintenance.status({ endpoint, timeoutMs });
    return { endpoint, client, clusterId: header.clusterId, memberId: header.memberId };
  }

  #client(endpoints: readonly string[]): Client {
    try {
      const client = new Client({ ...this.#options, endpoints });
      this.#clients.push(client);
      return client;
    } catch (cause) {
      throw failure("badArguments", cause);
    }
  }
}
