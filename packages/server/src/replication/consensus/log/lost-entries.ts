import { hexId } from "@kvorum/base";
import { type Message, MessageType, type RawNode } from "@kvorum/raft";

/**
 * Detects that this member's log has lost entries that it had acknowledged. A heartbeat's commit
 * index never exceeds what its receiver has acknowledged, so it can't be beyond an intact log.
 * Such a member can't rejoin safely: it may also have forgotten a vote.
 * @returns the error to stop with, or undefined if the message shows no loss
 */
export function findLostEntries(
  node: Pick<RawNode, "id" | "term" | "lastIndex">,
  { type, term, commit }: Message,
): Error | undefined {
  if (type !== MessageType.Heartbeat || term < node.term || commit <= node.lastIndex) return;
  const error = new Error(
    "This member has lost log entries that it had acknowledged: its data directory was emptied " +
      "or replaced by an old copy. With --join, empty the directory and start the member again. " +
      "Otherwise remove the member and add it again: run " +
      `"kvorumctl member remove ${hexId(node.id)}" and "kvorumctl member add" against another ` +
      "member, then start this one on an empty data directory with the settings that " +
      '"member add" prints. ' +
      // The wording of etcd's panic, which operators search for.
      `Raft reports: tocommit(${commit}) is out of range [lastIndex(${node.lastIndex})].`,
  );
  // The cause is in the data directory and not in the code, so a stack trace would only mislead.
  error.stack = error.message;
  return error;
}
