import { createHash } from "node:crypto";
import { MemoryTarget } from "../target/memory-target.ts";
import type { ListedObject, ListOptions } from "../target/target.ts";
import { TargetError } from "../target/target-error.ts";

/** A target with the faults of real ones. Tests lose and roll back objects through `objects`. */
export class FaultyTarget extends MemoryTarget {
  quotaBytes = Number.POSITIVE_INFINITY;
  /** Lists in the order of the names' hashes, like a server that encrypts them. */
  isUnordered = false;
  /** Lists every depth, like a server that ignores the delimiter. */
  isFlat = false;
  /** Names that a listing lacks although it ends well, as from a stale index or an empty body. */
  isUnlisted = (_name: string) => false;
  /** Whether a listing fails before its end, as one that doesn't say that it is complete. */
  breaksOff = () => false;
  isLocked = (_name: string) => false;
  isCold = (_name: string) => false;
  /** Runs before each change, and may inject a fault in the middle of a job. */
  beforeChange = (): void => {};
  /** The arrays that `create` has stored. Any other in `objects` has been tampered with. */
  readonly genuine = new WeakSet<Uint8Array>();

  get usedBytes(): number {
    return [...this.objects.values()].reduce((sum, { length }) => sum + length, 0);
  }

  override async create(name: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    this.beforeChange();
    if (!this.isDown && this.usedBytes + bytes.length > this.quotaBytes) {
      throw new TargetError("FULL", `${this.url} cannot write ${name}: no space`);
    }
    const isNew = !this.objects.has(name);
    const creating = super.create(name, bytes);
    if (isNew && this.objects.has(name)) this.genuine.add(this.objects.get(name)!);
    return creating;
  }

  override async read(name: string): Promise<Uint8Array | undefined> {
    if (this.isCold(name)) throw new TargetError("UNREADABLE", `${this.url} ${name} is cold`);
    return super.read(name);
  }

  override async *list(options: ListOptions): AsyncGenerator<ListedObject> {
    const listed: ListedObject[] = [];
    for await (const object of super.list(options)) listed.push(object);
    const all = [...this.objects]
      .filter(([name]) => this.isFlat && name.startsWith(options.prefix))
      .map(([name, { length }]) => ({ name, sizeBytes: length }));
    // Without the timeline's random bits, so that a seed repeats.
    const hashOf = (name: string) =>
      createHash("md5")
        .update(name.replace(/Z-[0-9a-f]{8}/, ""))
        .digest("hex");
    const ranked = (this.isFlat ? all : listed).map((object) => {
      return { object, rank: this.isUnordered ? hashOf(object.name) : object.name };
    });
    for (const { object } of ranked.sort((a, b) => (a.rank < b.rank ? -1 : 1))) {
      if (!this.isUnlisted(object.name)) yield object;
    }
    if (!this.breaksOff()) return;
    const message = `${this.url}: the listing is incomplete`;
    throw new TargetError("UNAVAILABLE", message, { isTransient: true });
  }

  override async remove(name: string): Promise<void> {
    this.beforeChange();
    if (this.isLocked(name)) throw new TargetError("UNAVAILABLE", `${this.url} ${name} is locked`);
    return super.remove(name);
  }

  /** Replaces the content, as a restored snapshot of the volume or another mount does. */
  replaceWith(objects: ReadonlyMap<string, Uint8Array>): void {
    this.objects.clear();
    for (const [name, bytes] of objects) this.objects.set(name, bytes);
  }
}
