import { type Signal, useSignal } from "@preact/signals";
import { ConfirmButton } from "../parts/confirm-button.tsx";
import { TextField } from "../parts/text-field.tsx";
import type { User } from "./access.ts";
import type { Change, DirectoryProps } from "./change.ts";

export function UserList({ directory, change }: DirectoryProps) {
  const { users, isWhole } = directory;
  return (
    <section aria-labelledby="users">
      <h2 id="users">Users</h2>
      {users.length === 0 ? <p class="quiet">There is no user yet.</p> : null}
      <ul class="entries">
        {users.map((user) => (
          <li key={user.name}>
            <strong>{user.name}</strong>
            <RoleChips user={user} directory={directory} change={change} />
            {isWhole ? <UserTools user={user} change={change} /> : null}
          </li>
        ))}
      </ul>
      {isWhole ? <NewUser change={change} /> : null}
    </section>
  );
}

/** The roles of a user, each to be taken away, and a list of those to give. */
function RoleChips({ user, directory, change }: DirectoryProps & { readonly user: User }) {
  const others = directory.roles.filter(({ name }) => !user.roles.includes(name));
  // Selecting a role doesn't grant it: in some browsers an arrow key or a letter selects.
  const chosen = useSignal("");
  const role = others.find(({ name }) => name === chosen.value)?.name;
  return (
    <span class="chips">
      {user.roles.map((role) => (
        <span key={role} class="chip">
          {role}
          {directory.isWhole ? (
            <button
              type="button"
              class="plain"
              aria-label={`Revoke the role ${role} from ${user.name}`}
              onClick={() => void change("user/revoke", { name: user.name, role })}
            >
              ×
            </button>
          ) : null}
        </span>
      ))}
      {directory.isWhole && others.length > 0 ? (
        <select
          aria-label={`Give ${user.name} a role`}
          value={role ?? ""}
          onChange={(event) => {
            chosen.value = event.currentTarget.value;
          }}
        >
          <option value="">Give a role …</option>
          {others.map(({ name }) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </select>
      ) : null}
      {role === undefined ? null : (
        <button
          type="button"
          onClick={() => {
            chosen.value = "";
            void change("user/grant", { user: user.name, role });
          }}
        >
          Give {role}
        </button>
      )}
    </span>
  );
}

function UserTools({ user, change }: { readonly user: User; readonly change: Change }) {
  const isOpen = useSignal(false);
  const password = useSignal("");
  const close = () => {
    isOpen.value = false;
    password.value = "";
  };
  if (isOpen.value) {
    return (
      <form
        class="entry-tools"
        onSubmit={async (event) => {
          event.preventDefault();
          const request = { name: user.name, password: password.peek() };
          if (await change("user/changepw", request)) close();
        }}
      >
        <PasswordField value={password} label={`New password of ${user.name}`} />
        <button type="submit">Set</button>
        <button type="button" onClick={close}>
          Cancel
        </button>
      </form>
    );
  }
  return (
    <span class="entry-tools">
      <button
        type="button"
        class="plain"
        onClick={() => {
          isOpen.value = true;
        }}
      >
        Password …
      </button>
      <ConfirmButton
        isPlain
        label="Delete"
        question={`Really delete ${user.name}`}
        onConfirm={() => change("user/delete", { name: user.name })}
      />
    </span>
  );
}

function NewUser({ change }: { readonly change: Change }) {
  const name = useSignal("");
  const password = useSignal("");
  return (
    <form
      class="fields"
      onSubmit={async (event) => {
        event.preventDefault();
        const request = { name: name.peek(), password: password.peek() };
        if (!(await change("user/add", request))) return;
        name.value = "";
        password.value = "";
      }}
    >
      <TextField label="New user" value={name} required />
      <PasswordField value={password} label="Password" />
      <button type="submit">Add user</button>
    </form>
  );
}

/** A field for a new password, which the browser may offer to generate and save. */
function PasswordField(props: { readonly label: string; readonly value: Signal<string> }) {
  const { label, value } = props;
  return (
    <label class="field">
      <span>{label}</span>
      <input
        type="password"
        required
        autocomplete="new-password"
        value={value.value}
        onInput={(event) => {
          value.value = event.currentTarget.value;
        }}
      />
    </label>
  );
}
