import type { File } from "../fs/file-system.ts";
import type { MemoryFileNode } from "./memory-file-node.ts";
import { systemError } from "./memory-tree.ts";

/** An open handle of the simulated file system. */
export class MemoryFile implements File {
  readonly path: string;
  readonly #node: MemoryFileNode;
  readonly #access: { readonly isDurable: boolean; readonly isWritable: boolean };
  readonly #host: FileHost;
  #isClosed = false;

  constructor(
    path: string,
    node: MemoryFileNode,
    access: { readonly isDurable: boolean; readonly isWritable: boolean },
    host: FileHost,
  ) {
    this.path = path;
    this.#node = node;
    this.#access = access;
    this.#host = host;
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    this.#enter("write", () => this.#failWrite(bytes, position));
    if (!this.#access.isWritable) throw systemError("EBADF", "write", this.path);
    this.#host.write(this.#node, this.path, bytes, position);
    await this.#host.settle(this.path, () => {
      if (this.#access.isDurable && bytes.length > 0) this.#node.syncRange(position, bytes.length);
    });
  }

  writeParts(parts: readonly Uint8Array[], position: number): Promise<void> {
    return this.write(Buffer.concat(parts), position);
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    this.#enter("read");
    const count = this.#node.read(into, position);
    await this.#host.settle(this.path);
    return count;
  }

  async truncate(sizeBytes: number): Promise<void> {
    this.#enter("truncate");
    if (!this.#access.isWritable) throw systemError("EINVAL", "ftruncate", this.path);
    this.#node.truncate(sizeBytes);
    await this.#host.settle(this.path);
  }

  async sync(): Promise<void> {
    this.#enter("sync", () => this.#node.failSync());
    const point = this.#node.syncPoint();
    await this.#host.settle(this.path, () => this.#node.syncTo(point));
  }

  async sizeBytes(): Promise<number> {
    this.#enter("read");
    await this.#host.settle(this.path);
    return this.#node.sizeBytes;
  }

  async close(): Promise<void> {
    this.#enter("read");
    this.#isClosed = true;
  }

  #enter(operation: FileOperation, onFault?: () => void): void {
    if (this.#isClosed) throw systemError("EBADF", operation, this.path);
    this.#host.enter(operation, this.path, onFault);
  }

  #failWrite(bytes: Uint8Array, position: number): void {
    if (!this.#access.isWritable || bytes.length === 0) return;
    this.#node.write(bytes, position);
    this.#node.failRange(position, bytes.length);
  }
}

export type FileOperation =
  | "open"
  | "read"
  | "write"
  | "truncate"
  | "sync"
  | "list"
  | "rename"
  | "remove"
  | "makeDirectory"
  | "syncDirectory";

/** What a file asks of its file system. */
export interface FileHost {
  /** @param onFault what an injected error leaves behind */
  enter(operation: FileOperation, path: string, onFault?: () => void): void;
  settle(path: string, effect?: () => void): Promise<void>;
  write(node: MemoryFileNode, path: string, bytes: Uint8Array, position: number): void;
}
