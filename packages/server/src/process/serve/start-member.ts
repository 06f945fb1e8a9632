import type { RequestListener } from "node:http";
import type { MemberOptions } from "../../boot/member-options.ts";
import type { RepairHost } from "../../operations/repair/open-or-repair.ts";
import { StartAgain } from "../../shared/start-error.ts";
import { Member } from "../member/member.ts";

export const REMOVED =
  "this member was removed from its cluster; to join again, start it with an empty data directory";

/**
 * As `Member.start`, but a member that meets a fault before it serves, or learns that it was removed,
 * is stopped, and its start fails with that error: it would never begin to serve.
 * `options.signal` fails the start in the same way. Until the start ends, a part that has nobody to
 * throw `StartAgain` to may pass it to `onFault`.
 * @throws that error, or those of `Member.start`; the directory is free by then
 */
export function startMember(
  options: MemberOptions,
  onOpened: (member: Member, peerHandler: RequestListener) => void,
  repairHost?: RepairHost,
): Promise<Member> {
  const { signal } = options;
  return new Promise((resolve, reject) => {
    let opened: Member | undefined;
    let fault: { readonly error: unknown } | undefined;
    let isServing = false;
    // Stop in a separate turn, since a fault is reported in the middle of other work. If stopping
    // fails too, the first error is the one that says what is wrong.
    const giveUp = (member: Member, error: unknown): void =>
      options.clock.soon(() => {
        const fail = () => reject(error);
        member.stop().then(fail, fail);
      });
    const failStart = (error: unknown): void => {
      if (isServing || fault !== undefined) return;
      fault = { error };
      if (opened !== undefined) giveUp(opened, error);
    };
    const onFault = (error: unknown): void => {
      if (isServing || !(error instanceof StartAgain)) options.onFault(error);
      failStart(error);
    };
    const onRemoved = (): void => {
      options.onRemoved();
      failStart(new Error(REMOVED));
    };
    const onAbort = () => failStart(new Error("the start was given up", { cause: signal?.reason }));
    if (signal?.aborted) onAbort();
    signal?.addEventListener("abort", onAbort);
    const open = (peerHandler: RequestListener, member: Member): void => {
      opened = member;
      // The start stops the member then.
      if (fault !== undefined) throw fault.error;
      onOpened(member, peerHandler);
    };
    Member.start({ ...options, onFault, onRemoved }, open, repairHost)
      .then((member) => {
        isServing = fault === undefined;
        if (isServing) resolve(member);
      })
      // An aborted step may have wrapped the signal's reason in an error of its own.
      .catch((error: unknown) => reject(signal?.aborted ? (fault?.error ?? error) : error))
      .finally(() => signal?.removeEventListener("abort", onAbort));
  });
}
