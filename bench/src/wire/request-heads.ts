import {
  encodeFields,
  encodeIndexingField,
  encodeInteger,
  STATIC_TABLE_END,
} from "@kvorum/grpc/http2";

/** If the server's table is smaller than this, nothing is inserted, so that nothing is evicted. */
const TABLE_BYTES_MIN = 4096;

/**
 * The header blocks of one connection's requests. The first request of a method puts its fields
 * into the server's dynamic table; later ones are a byte a field:
 *
 *     :method POST, :scheme   static          :path         dynamic, one entry a method
 *     :authority, content-type, te, user-agent, token   dynamic, entered by the first request of all
 *
 * A dynamic index counts back from the newest entry, so a new method makes the remembered blocks
 * stale; they are built again when next used.
 */
export class RequestHeads {
  readonly #authority: string;
  readonly #token: string | undefined;
  readonly #isSecure: boolean;
  readonly #usesTable: boolean;
  /** The number of the insertion that entered each field. */
  readonly #inserted = new Map<string, number>();
  readonly #blocks = new Map<string, { readonly bytes: Buffer; readonly insertions: number }>();
  #lastPath = "";
  #lastBytes: Buffer = Buffer.alloc(0);

  /** @param options.tableBytes the server's SETTINGS_HEADER_TABLE_SIZE */
  constructor(options: {
    authority: string;
    token?: string | undefined;
    isSecure: boolean;
    tableBytes: number;
  }) {
    this.#authority = options.authority;
    this.#token = options.token;
    this.#isSecure = options.isSecure;
    this.#usesTable = options.tableBytes >= TABLE_BYTES_MIN;
  }

  /** The header block of the next request to `path`. Every block must be sent, in this order. */
  block(path: string): Buffer {
    if (path === this.#lastPath) return this.#lastBytes;
    const known = this.#blocks.get(path);
    if (known !== undefined && known.insertions === this.#inserted.size) return known.bytes;
    const before = this.#inserted.size;
    const bytes = this.#encode(path);
    // A block that inserts is right only once: it would insert again.
    if (this.#inserted.size === before) {
      this.#blocks.set(path, { bytes, insertions: before });
      this.#lastPath = path;
      this.#lastBytes = bytes;
    } else {
      this.#lastPath = "";
    }
    return bytes;
  }

  #encode(path: string): Buffer {
    const scheme = this.#isSecure ? "https" : "http";
    const parts = [
      encodeFields([
        [":method", "POST"],
        [":scheme", scheme],
      ]),
    ];
    parts.push(this.#field(":path", path), this.#field(":authority", this.#authority));
    for (const [name, value] of FIXED_FIELDS) parts.push(this.#field(name, value));
    if (this.#token !== undefined) parts.push(this.#field("token", this.#token));
    return Buffer.concat(parts);
  }

  #field(name: string, value: string): Buffer {
    if (!this.#usesTable) return encodeFields([[name, value]]);
    const key = `${name}=${value}`;
    const insertion = this.#inserted.get(key);
    if (insertion === undefined) {
      this.#inserted.set(key, this.#inserted.size);
      return encodeIndexingField([name, value]);
    }
    return encodeInteger(0x80, 7, STATIC_TABLE_END + this.#inserted.size - 1 - insertion);
  }
}

const FIXED_FIELDS = [
  ["content-type", "application/grpc"],
  ["user-agent", "kvorum-bench"],
  ["te", "trailers"],
] as const;
