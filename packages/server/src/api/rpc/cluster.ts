import { type ApiError, decodeMessage, etcdserverpb } from "@kvorum/api";
import type { Method, UnaryCall } from "@kvorum/grpc";
import type { ReadIndexQueue } from "../../replication/consensus/read-index.ts";
import type { Membership } from "../../replication/membership/membership.ts";
import { type ClusterMember, NO_CLIENT_URL } from "../../shared/cluster/cluster-member.ts";
import { refuse } from "../../state-machine/auth/auth-applier.ts";
import type { AuthStore } from "../../state-machine/auth/auth-store.ts";
import { failWith } from "./call/guard.ts";
import type { Identities } from "./call/identities.ts";
import { unary } from "./call/unary.ts";
import { fail, type Responder } from "./response/responder.ts";

const {
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  MemberPromoteRequest,
  MemberRemoveRequest,
  MemberUpdateRequest,
} = etcdserverpb;

export interface ClusterServiceOptions {
  readonly membership: Membership;
  readonly reads: ReadIndexQueue;
  readonly responder: Responder;
  readonly auth: AuthStore;
  readonly identities: Identities;
}

/** etcdserverpb.Cluster. Its headers carry no revision. */
export class ClusterService {
  readonly #options: ClusterServiceOptions;

  constructor(options: ClusterServiceOptions) {
    this.#options = options;
  }

  methods(): [string, Method][] {
    const { membership } = this.#options;
    return [
      ["/etcdserverpb.Cluster/MemberAdd", unary((call, message) => this.#add(call, message))],
      ["/etcdserverpb.Cluster/MemberList", unary((call, message) => this.#list(call, message))],
      [
        "/etcdserverpb.Cluster/MemberRemove",
        unary((call, message) =>
          this.#change(
            call,
            membership.remove(decodeMessage(MemberRemoveRequest, message).ID, call),
          ),
        ),
      ],
      [
        "/etcdserverpb.Cluster/MemberUpdate",
        unary((call, message) => {
          const { ID, peerURLs } = decodeMessage(MemberUpdateRequest, message);
          this.#change(call, membership.update(ID, peerURLs, call));
        }),
      ],
      [
        "/etcdserverpb.Cluster/MemberPromote",
        unary((call, message) =>
          this.#change(
            call,
            membership.promote(decodeMessage(MemberPromoteRequest, message).ID, call),
          ),
        ),
      ],
    ];
  }

  #add(call: UnaryCall, message: Buffer): void {
    const { peerURLs, isLearner } = decodeMessage(MemberAddRequest, message);
    this.#options.membership.add({ peerUrls: peerURLs, isLearner }, call).then(
      (added) => {
        const member = toMessage(added);
        const members = this.#options.membership.members().map(toMessage);
        const body = MemberAddResponse.encode({ header: undefined, member, members }).finish();
        call.respond(this.#options.responder.withHeader(body, 0));
      },
      (error: unknown) => failWith(call, error),
    );
  }

  /** Remove, update and promote respond with the members in the same field. */
  #change(call: UnaryCall, done: Promise<readonly ClusterMember[]>): void {
    done.then(
      (members) => this.#respondMembers(call, members),
      (error: unknown) => failWith(call, error),
    );
  }

  #list(call: UnaryCall, message: Buffer): void {
    const ready = () => {
      try {
        this.#listFor(call);
      } catch (error) {
        failWith(call, error);
      }
    };
    if (!decodeMessage(MemberListRequest, message).linearizable) ready();
    else this.#options.reads.wait({ ready, failed: (error: ApiError) => fail(call, error) });
  }

  /** Any user may list the members. */
  #listFor(call: UnaryCall): void {
    const { auth, identities, membership } = this.#options;
    identities.identify(call, (who) => {
      refuse(auth.anonymousRefusal(who));
      this.#respondMembers(call, membership.members());
    });
  }

  #respondMembers(call: UnaryCall, members: readonly ClusterMember[]): void {
    const list = members.map(toMessage);
    const body = MemberListResponse.encode({ header: undefined, members: list });
    call.respond(this.#options.responder.withHeader(body.finish(), 0));
  }
}

function toMessage(member: ClusterMember): etcdserverpb.Member {
  return {
    ID: member.id,
    name: member.name,
    peerURLs: [...member.peerUrls],
    clientURLs: member.clientUrls.filter((url) => url !== NO_CLIENT_URL),
    isLearner: member.isLearner,
  };
}
