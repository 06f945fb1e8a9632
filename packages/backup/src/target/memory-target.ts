import type { ListedObject, ListOptions, Target } from "./target.ts";
import { TargetError } from "./target-error.ts";

/** The simulated target, for tests. */
export class MemoryTarget implements Target {
  readonly url = "memory:";
  /** Tests may alter, add and remove objects. */
  readonly objects = new Map<string, Uint8Array>();
  /** While true, every call fails. */
  isDown = false;
  /** Tests may give the target a clock. */
  wallMs = (): number | undefined => undefined;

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

  async sizeOf(name: string): Promise<number | undefined> {
    this.#check();
    return this.objects.get(name)?.length;
  }

  async *list({ prefix }: ListOptions): AsyncGenerator<ListedObject> {
    this.#check();
    const level = new Map<string, number>();
    for (const [name, { length }] of this.objects) {
      if (!name.startsWith(prefix)) continue;
      const end = name.indexOf("/", prefix.length) + 1;
      level.set(end === 0 ? name : name.slice(0, end), end === 0 ? length : 0);
    }
    for (const [name, sizeBytes] of level) yield { name, sizeBytes };
  }

  async remove(name: string): Promise<void> {
    this.#check();
    this.objects.delete(name);
  }

  async readClock(): Promise<number | undefined> {
    this.#check();
    return this.wallMs();
  }

  close(): void {}

  #check(): void {
    if (!this.isDown) return;
    throw new TargetError("UNAVAILABLE", `${this.url} is down`, { isTransient: true });
  }
}
