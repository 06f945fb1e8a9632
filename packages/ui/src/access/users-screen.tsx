import { useSignal } from "@preact/signals";
import { useCallback, useRef } from "preact/hooks";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import { ConfirmButton } from "../parts/confirm-button.tsx";
import { Failure } from "../parts/failure.tsx";
import { ReadAt } from "../parts/read-at.tsx";
import { useResponse } from "../parts/use-response.ts";
import { useShell } from "../shell.ts";
import type { Change } from "./change.ts";
import { RoleList } from "./role-list.tsx";
import { UserList } from "./user-list.tsx";

/** Users and permissions: root can manage them, and others can view them. */
export function UsersScreen() {
  const shell = useShell();
  const { access } = shell;
  const me = shell.userName.value;
  const ask = useCallback(
    // The host's response says whether authentication is on, which anybody may have changed.
    async (signal: AbortSignal) =>
      (await Promise.all([access.read(me, signal), shell.meetHost()]))[0],
    [shell, access, me],
  );
  const [result, askAgain] = useResponse(ask);
  const refusal = useSignal<CallError | undefined>(undefined);
  /** The changes that the screen doesn't show yet. The cluster would refuse a repeated one. */
  const pending = useRef(new Set<string>()).current;
  const change: Change = async (path, request) => {
    const id = JSON.stringify([path, request]);
    if (pending.has(id)) return false;
    pending.add(id);
    refusal.value = undefined;
    try {
      await access.change(path, request);
      return true;
    } catch (error) {
      refusal.value = callErrorOf(error);
      pending.delete(id);
      return false;
    } finally {
      void askAgain().then(() => pending.delete(id));
    }
  };
  const { value: directory, error, isLoading } = result.value;
  return (
    <div class="users">
      <header>
        <AuthSwitch change={change} />
        <button type="button" onClick={() => void askAgain()}>
          Refresh
        </button>
      </header>
      {refusal.value === undefined ? null : <Failure error={refusal.value} />}
      {error === undefined ? null : <Failure error={error} />}
      <ReadAt {...result.value} />
      {directory === undefined ? (
        isLoading && <p class="empty">Reading …</p>
      ) : (
        <>
          {directory.isWhole ? null : (
            <p class="note">You see yourself and your roles. Only root sees and changes others.</p>
          )}
          <UserList directory={directory} change={change} />
          <RoleList directory={directory} change={change} />
        </>
      )}
    </div>
  );
}

/** Shows whether authentication is enabled, and toggles it. */
function AuthSwitch({ change }: { readonly change: Change }) {
  const shell = useShell();
  const isEnabled = shell.host.value?.isAuthEnabled;
  if (isEnabled === undefined || isEnabled === null) return null;
  return (
    <p class="auth">
      <span>
        {isEnabled ? (
          <>
            Authentication is <strong>on</strong>
            {shell.userName.value === undefined ? "." : `, and you are ${shell.userName.value}.`}
          </>
        ) : (
          <>
            Authentication is <strong>off</strong>: whoever reaches the cluster may do everything.
          </>
        )}
      </span>
      {isEnabled ? (
        <ConfirmButton
          label="Turn it off"
          question="Really turn authentication off"
          onConfirm={() => change("disable", {})}
        />
      ) : (
        <button type="button" onClick={() => void change("enable", {})}>
          Turn it on
        </button>
      )}
    </p>
  );
}
