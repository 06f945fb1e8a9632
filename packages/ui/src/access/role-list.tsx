import { useSignal } from "@preact/signals";
import { bytesToBase64, firstKeyFrom, prefixEnd } from "../api/bytes.ts";
import { bytesOfKeyText } from "../api/key-text.ts";
import type { Permission } from "../api/messages.ts";
import { ConfirmButton } from "../parts/confirm-button.tsx";
import { TextField } from "../parts/text-field.tsx";
import type { Role } from "./access.ts";
import type { Change, DirectoryProps } from "./change.ts";
import { rangeOfPermission, rangeText } from "./permission-range.ts";

export function RoleList({ directory, change }: DirectoryProps) {
  const { roles, isWhole } = directory;
  const name = useSignal("");
  return (
    <section aria-labelledby="roles">
      <h2 id="roles">Roles</h2>
      {roles.length === 0 ? <p class="quiet">There is no role yet.</p> : null}
      <ul class="entries">
        {roles.map((role) => (
          <li key={role.name}>
            <strong>{role.name}</strong>
            <Permissions role={role} change={isWhole ? change : undefined} />
            {isWhole && role.name !== "root" ? <GrantForm role={role} change={change} /> : null}
          </li>
        ))}
      </ul>
      {isWhole ? (
        <form
          class="fields"
          onSubmit={async (event) => {
            event.preventDefault();
            if (await change("role/add", { name: name.peek() })) name.value = "";
          }}
        >
          <TextField label="New role" value={name} required />
          <button type="submit">Add role</button>
        </form>
      ) : null}
    </section>
  );
}

const RIGHTS = { READ: "reads", WRITE: "writes", READWRITE: "reads and writes" } as const;

function Permissions(props: { readonly role: Role; readonly change: Change | undefined }) {
  const { role, change } = props;
  if (role.name === "root") return <span class="quiet">may do everything</span>;
  if (role.permissions.length === 0) return <span class="quiet">may do nothing yet</span>;
  return (
    <ul class="permissions">
      {role.permissions.map((permission) => {
        const text = rangeText(rangeOfPermission(permission));
        return (
          <li key={`${permission.key} ${permission.range_end}`}>
            {RIGHTS[permission.permType ?? "READ"]} <span class="mono">{text}</span>
            {change === undefined ? null : (
              <button
                type="button"
                class="plain"
                aria-label={`Revoke this permission from ${role.name}: ${text}`}
                onClick={() => void change("role/revoke", revocation(role, permission))}
              >
                ×
              </button>
            )}
          </li>
        );
      })}
    </ul>
  );
}

function revocation({ name }: Role, { key = "", range_end = "" }: Permission): object {
  return { role: name, key, range_end };
}

/** Gives a role a right to one key, or to all that begin with a text. */
function GrantForm({ role, change }: { readonly role: Role; readonly change: Change }) {
  const key = useSignal("");
  const right = useSignal<keyof typeof RIGHTS>("READ");
  const which = useSignal("prefix");
  const grant = () => {
    const start = which.peek() === "all" ? "" : bytesOfKeyText(key.peek());
    const range =
      which.peek() !== "key"
        ? { key: bytesToBase64(firstKeyFrom(start)), range_end: bytesToBase64(prefixEnd(start)) }
        : { key: bytesToBase64(start) };
    return change("role/grant", { name: role.name, perm: { permType: right.peek(), ...range } });
  };
  return (
    <form
      class="entry-tools"
      onSubmit={async (event) => {
        event.preventDefault();
        if (await grant()) key.value = "";
      }}
    >
      <select
        aria-label={`Permission for ${role.name}`}
        value={right.value}
        onChange={(event) => {
          right.value = event.currentTarget.value as keyof typeof RIGHTS;
        }}
      >
        {Object.entries(RIGHTS).map(([name, text]) => (
          <option key={name} value={name}>
            {text}
          </option>
        ))}
      </select>
      <select
        aria-label={`Which keys for ${role.name}`}
        value={which.value}
        onChange={(event) => {
          which.value = event.currentTarget.value;
        }}
      >
        <option value="prefix">keys that begin with</option>
        <option value="key">the key</option>
        <option value="all">all keys</option>
      </select>
      <input
        class="mono"
        aria-label={`Key for ${role.name}`}
        required
        disabled={which.value === "all"}
        value={key.value}
        onInput={(event) => {
          key.value = event.currentTarget.value;
        }}
      />
      <button type="submit">Grant</button>
      <ConfirmButton
        isPlain
        label="Delete"
        question={`Really delete ${role.name}`}
        onConfirm={() => change("role/delete", { role: role.name })}
      />
    </form>
  );
}
