import type { authpb } from "@kvorum/api";
import { equalBytes, goQuote, prefixEnd, shellWord, utf8Text } from "@kvorum/base";

type Word = string | Uint8Array;

const ROOT = "root";
const ZERO = Buffer.of(0);
/** By `authpb.Permission.permType`. */
const ACCESSES = ["read", "write", "readwrite"];

/**
 * The shell commands that create these users and roles, without their passwords. The user and the
 * role root must exist already.
 */
export function authCommands({
  users,
  roles,
}: {
  readonly users: readonly authpb.User[];
  readonly roles: readonly authpb.Role[];
}): string[] {
  const isRoot = (name: Uint8Array) => utf8Text(name) === ROOT;
  const ofRoles = roles.flatMap(({ name, keyPermission }) =>
    isRoot(name)
      ? []
      : [command("role add", [name]), ...keyPermission.map((it) => grant(name, it))],
  );
  const ofUsers = users.flatMap((user) => [
    ...(isRoot(user.name) ? [] : [addUser(user)]),
    ...user.roles
      .filter((role) => role !== ROOT || !isRoot(user.name))
      .map((role) => command("user grant-role", [user.name, role])),
  ]);
  return [...ofRoles, ...ofUsers];
}

function addUser({ name, options }: authpb.User): string {
  if (options?.noPassword) return command("user add --no-password", [name]);
  // In the short form, what follows a colon in the name would become the password.
  if (!name.includes(0x3a)) return command("user add", [name]);
  return `# ${command("user add --new-user-password PASSWORD", [name])}`;
}

function grant(role: Uint8Array, { permType, key, rangeEnd }: authpb.Permission): string {
  // An empty argument stands for the least key.
  const words = [role, ACCESSES[permType] ?? `${permType}`, equalBytes(key, ZERO) ? "" : key];
  const verb = "role grant-permission";
  if (rangeEnd.length === 0) return command(verb, words);
  if (equalBytes(rangeEnd, ZERO)) return command(`${verb} --from-key`, words);
  if (words[2] !== "" && equalBytes(rangeEnd, prefixEnd(key)))
    return command(`${verb} --prefix`, words);
  return command(verb, [...words, rangeEnd]);
}

/** A command with a word that is not printable text becomes a comment, with Go's escapes. */
function command(verb: string, words: readonly Word[]): string {
  const quoted = words.map((word) => goQuote(word));
  if (quoted.some((text) => text.replace(/\\["\\]/g, "").includes("\\")))
    return `# kvorumctl ${verb} ${quoted.join(" ")}`;
  const texts = words.map((word) => (typeof word === "string" ? word : utf8Text(word)));
  const endOfFlags = texts.some((text) => text.startsWith("-")) ? ["--"] : [];
  return ["kvorumctl", verb, ...endOfFlags, ...texts.map(shellWord)].join(" ");
}
