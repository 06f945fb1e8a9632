import type { ListedObject, ListOptions, Target } from "./target.js";
import { TargetError } from "./target-error.js";

/** The simulated target, for tests. */
export class MemoryTarget implements Target {
  readonly url = "memory:";
  /** Tests may alter, add and remove objects. */
  readonly objects = new Map<string, Uint8Array>();
  /** While true, every call fails. */
  isDown = false;

  async create(name: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    this.#check();
    if (this.objects.has(name)) return "exists";
    this.objects.set(name, Buffer.from(bytes));
    return "created";
  }

  async read(name: string): Promise<Uint8Array | undefined> {
    this.#check();
    const bytes = this.objects.get(name);
    return bytes && Buffer.from(bytes);
  }

  async *list({ prefix, after = "" }: ListOptions): AsyncGenerator<ListedObject> {
    this.#check();
    const names = [...this.objects.keys()].filter((one) => one.startsWith(prefix) && one > after);
    for (const name of names.sort()) {
      const bytes = this.objects.get(name);
      if (bytes !== undefined) yield { name, sizeBytes: bytes.length };
    }
  }

  async remove(name: string): Promise<void> {
    this.#check();
    this.objects.delete(name);
  }

  close(): void {}

  #check(): void {
    if (this.isDown) throw new TargetError("UNAVAILABLE", `${this.url} is down`);
  }
}
