import { authpb, lenientReader } from "@kvorum/api";
import { compareBytes, lastingCopy, utf8, utf8Text } from "@kvorum/base";
import { type BufferedStore, decodeStored, requireBytes, storedNumber } from "@kvorum/mvcc";
import { authLimits } from "./limits.ts";

const ENABLED_KEY = utf8("authEnabled");
const REVISION_KEY = utf8("authRevision");

/** What the records need of a store. */
export type RecordStore = Pick<BufferedStore, "get" | "put" | "delete" | "entries">;

/**
 * Users, roles and settings of one store's content, kept whole in memory. Each change goes to the
 * store's buckets at once, in etcd's format:
 *
 * ```
 *  auth       authEnabled   one byte, 0 or 1
 *             authRevision  8 bytes, big-endian
 *  authUsers  name          authpb.User
 *  authRoles  name          authpb.Role
 * ```
 */
export class AuthRecords {
  readonly #store: RecordStore;
  readonly #users = new Map<string, authpb.User>();
  readonly #roles = new Map<string, authpb.Role>();
  #isEnabled = false;
  #revision = 0;
  #heapBytes = 0;

  private constructor(store: RecordStore) {
    this.#store = store;
  }

  /**
   * Reads what `store` holds. A store that never had an auth revision gets the first one, 1.
   * @throws Error for names that can't be told apart; MvccError "LOST" for a corrupt value
   */
  static async read(store: RecordStore): Promise<AuthRecords> {
    const records = new AuthRecords(store);
    for (const [name, value] of await store.entries("authUsers")) {
      const user = decodeStored("user", () => authpb.User.decode(lenientReader(value)));
      records.#set(records.#users, ownName(records.#users, name), user);
    }
    for (const [name, value] of await store.entries("authRoles")) {
      const role = decodeStored("role", () => authpb.Role.decode(lenientReader(value)));
      records.#set(records.#roles, ownName(records.#roles, name), role);
    }
    const enabled = store.get("auth", ENABLED_KEY);
    records.#isEnabled =
      enabled !== undefined && requireBytes(enabled, 1, "auth/authEnabled")[0] === 1;
    records.#revision = storedNumber(store.get("auth", REVISION_KEY), "auth/authRevision");
    if (records.#revision === 0) records.bumpRevision();
    return records;
  }

  /** Approximately what the users and roles take of the heap. */
  get heapBytes(): number {
    return this.#heapBytes;
  }

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  setEnabled(isEnabled: boolean): void {
    this.#isEnabled = isEnabled;
    this.#put("auth", ENABLED_KEY, Buffer.from([isEnabled ? 1 : 0]));
  }

  get revision(): number {
    return this.#revision;
  }

  bumpRevision(): void {
    this.#revision++;
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(BigInt(this.#revision));
    this.#put("auth", REVISION_KEY, bytes);
  }

  user(name: string): authpb.User | undefined {
    return this.#users.get(name);
  }

  /** In byte order of the names. */
  users(): authpb.User[] {
    return [...this.#users.values()].sort(byName);
  }

  putUser(user: authpb.User): void {
    const own = { name: lastingCopy(user.name), password: lastingCopy(user.password) };
    this.#set(this.#users, utf8Text(user.name), { ...user, ...own });
    this.#put("authUsers", user.name, authpb.User.encode(user).finish());
  }

  deleteUser(user: authpb.User): void {
    this.#set(this.#users, utf8Text(user.name), undefined);
    this.#store.delete("authUsers", Buffer.from(user.name));
  }

  role(name: string): authpb.Role | undefined {
    return this.#roles.get(name);
  }

  /** In byte order of the names. */
  roles(): authpb.Role[] {
    return [...this.#roles.values()].sort(byName);
  }

  putRole(role: authpb.Role): void {
    this.#set(this.#roles, utf8Text(role.name), { ...role, name: lastingCopy(role.name) });
    this.#put("authRoles", role.name, authpb.Role.encode(role).finish());
  }

  deleteRole(role: authpb.Role): void {
    this.#set(this.#roles, utf8Text(role.name), undefined);
    this.#store.delete("authRoles", Buffer.from(role.name));
  }

  #set<Kept extends authpb.User | authpb.Role>(
    records: Map<string, Kept>,
    name: string,
    record: Kept | undefined,
  ): void {
    this.#heapBytes += heapBytesOf(record) - heapBytesOf(records.get(name));
    if (record === undefined) records.delete(name);
    else records.set(name, record);
  }

  /** The store owns what it is given, so the key is copied. */
  #put(bucket: "auth" | "authUsers" | "authRoles", key: Uint8Array, value: Uint8Array): void {
    this.#store.put(bucket, Buffer.from(key), value);
  }
}

/** A record's objects take some 400 bytes, and so do a permission's. */
const OBJECTS_BYTES = 400;

function heapBytesOf(record: authpb.User | authpb.Role | undefined): number {
  if (record === undefined) return 0;
  const parts =
    "roles" in record
      ? [record.password.length, ...record.roles.map(({ length }) => length)]
      : record.keyPermission.map((one) => OBJECTS_BYTES + one.key.length + one.rangeEnd.length);
  return parts.reduce((sum, bytes) => sum + bytes, OBJECTS_BYTES + 2 * record.name.length);
}

function byName(left: authpb.User | authpb.Role, right: authpb.User | authpb.Role): number {
  return compareBytes(left.name, right.name);
}

/**
 * Before 3.7 a name could be invalid UTF-8. Two names that decode alike would merge, one getting
 * the other's rights.
 */
function ownName(taken: ReadonlyMap<string, unknown>, name: Uint8Array): string {
  const text = utf8Text(name);
  if (!taken.has(text)) return text;
  throw new Error(
    `two users or roles read as ${JSON.stringify(text)}, as their names are no UTF-8 (one is ` +
      `${Buffer.from(name).toString("hex")} in hex): give them other names in etcd, and move the store again`,
  );
}

/** Whether it fits every engine's key. Invalid UTF-8 from an older etcd grows when decoded. */
export function fitsAsKey(name: string): boolean {
  return Buffer.byteLength(name) <= authLimits.nameBytesMax;
}
