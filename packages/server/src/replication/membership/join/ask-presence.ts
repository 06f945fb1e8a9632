import type { joinpb } from "@kvorum/api";
import { type ClusterId, messageOf, rethrowInvariant } from "@kvorum/base";
import type { ReplicationOptions } from "../../replication-options.ts";
import { joinTiming } from "./waiting.ts";

/** What one address of a peer URL has said, or why it has said nothing. */
export interface Sighting {
  readonly url: string;
  /** The IP address that was dialed; undefined for a Unix socket, or if the lookup has failed. */
  readonly address: string | undefined;
  readonly state: NonNullable<joinpb.Presence["state"]> | { $case: "failed"; value: string };
}

type Options = Pick<
  ReplicationOptions,
  "peerClient" | "electionTimeoutMs" | "heartbeatIntervalMs" | "signal"
>;

/**
 * Asks a peer URL whether its member is empty or running. Each address of a host name is asked,
 * since the name may stand for several members.
 * @param clusterId the asker's cluster, if it has one. An empty member then founds none for a while.
 * @returns at least one sighting
 */
export async function askPresence(
  options: Options,
  url: string,
  clusterId?: ClusterId,
): Promise<Sighting[]> {
  const { peerClient, signal } = options;
  const target = { url, timeoutMs: joinTiming.presenceMs(options), signal };
  const ask = async (address: string | undefined): Promise<Sighting> => {
    const state = await peerClient.getPresence({ ...target, address }, clusterId).catch(failed);
    return { url, address, state };
  };
  const addresses = await peerClient.addressesOf(target).catch(failed);
  if (!Array.isArray(addresses)) return [{ url, address: undefined, state: addresses }];
  return Promise.all(addresses.length > 0 ? addresses.map(ask) : [ask(undefined)]);
}

function failed(error: unknown): Sighting["state"] {
  rethrowInvariant(error);
  return { $case: "failed", value: messageOf(error) };
}
