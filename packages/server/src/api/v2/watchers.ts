import { charactersOf, type V2Event } from "./event.ts";
import { v2Limits } from "./limits.ts";
import { V2Error } from "./v2-error.ts";

export interface WatchRequest {
  readonly path: string;
  readonly recursive: boolean;
  /** More than one event. */
  readonly stream: boolean;
  /** The first index to see; 0: from now on. */
  readonly since: number;
}

interface Watcher extends WatchRequest {
  readonly take: (event: V2Event) => void;
}

/** The newest events, and the watchers that wait for the next ones. */
export class Watchers {
  /** Their indexes have no gap. */
  #history: V2Event[] = [];
  #characters = 0;
  readonly #waiting = new Map<string, Set<Watcher>>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** Called after a reload. Watches stay open and receive the events that they missed. */
  replaceHistory(events: readonly V2Event[]): void {
    const last = this.#history.at(-1)?.node.modifiedIndex ?? Number.POSITIVE_INFINITY;
    this.#history = [];
    this.#characters = 0;
    for (const event of events) this.#remember(event);
    for (const event of events) {
      if (event.node.modifiedIndex! > last) this.#tell(event, goneBy(event));
    }
  }

  /** @param gone the paths that the event has removed */
  add(event: V2Event, gone: readonly string[]): void {
    this.#remember(event);
    this.#tell(event, gone);
  }

  /**
   * Gives the first event that fits, or with `stream` all of them, beginning in the past if asked.
   * @param index the last change's index
   * @returns ends the watch; safe to call more than once
   * @throws V2Error when the past that is asked for is forgotten
   */
  watch(request: WatchRequest, index: number, take: (event: V2Event) => void): () => void {
    const { path, stream, since } = request;
    if (since > 0) {
      // There is no history at all right after a jump.
      const start = this.#history[0]?.node.modifiedIndex ?? index + 1;
      if (since < start) {
        const reason = `the requested history has been cleared [${start}/${since}]`;
        throw new V2Error(401, reason, index);
      }
      for (const event of this.#history.slice(since - start)) {
        if (!wasSeen(event, request)) continue;
        take(event);
        if (!stream) return () => {};
      }
    }
    const watcher = { ...request, take };
    this.#waiting.getOrInsertComputed(path, () => new Set()).add(watcher);
    this.#count++;
    return () => this.#remove(watcher);
  }

  #remember(event: V2Event): void {
    const history = this.#history;
    history.push(event);
    this.#characters += charactersOf(event);
    const isTooLarge = () => history.length > 1 && this.#characters > v2Limits.historyCharactersMax;
    while (history.length > v2Limits.historyEvents || isTooLarge()) {
      this.#characters -= charactersOf(history.shift()!);
    }
  }

  #remove(watcher: Watcher): void {
    const others = this.#waiting.get(watcher.path);
    if (!others?.delete(watcher)) return;
    this.#count--;
    if (others.size === 0) this.#waiting.delete(watcher.path);
  }

  #tell(event: V2Event, gone: readonly string[]): void {
    if (event.refresh || this.#count === 0) return;
    const { key = "", modifiedIndex = 0 } = event.node;
    const told = new Set<Watcher>();
    const tell = (path: string, fits: (watcher: Watcher) => boolean) => {
      const watchers = this.#waiting.get(path);
      if (watchers === undefined || (path !== key && isHidden(path, key))) return;
      for (const watcher of [...watchers]) {
        if (modifiedIndex < watcher.since || told.has(watcher) || !fits(watcher)) continue;
        told.add(watcher);
        if (!watcher.stream) this.#remove(watcher);
        watcher.take(event);
      }
    };
    for (const path of gone) tell(path, () => true);
    for (let path = key; ; path = path.slice(0, path.lastIndexOf("/"))) {
      tell(path, ({ recursive }) => recursive || path === key);
      if (path === "") return;
    }
  }
}

/** The key that an event removed, as far as the event alone tells. */
function goneBy({ action, node }: V2Event): readonly string[] {
  return /delete|expire/i.test(action) ? [node.key ?? ""] : [];
}

/** Whether an event of the past is for a watch; hidden keys count, as in etcd. */
function wasSeen(event: V2Event, { path, recursive }: WatchRequest): boolean {
  const { key = "" } = event.node;
  if (event.refresh) return false;
  if (key === path || (recursive && key.startsWith(`${path}/`))) return true;
  const isRemoval = event.action === "delete" || event.action === "expire";
  return isRemoval && event.prevNode?.dir === true && `${path}/`.startsWith(`${key}/`);
}

/** Whether a name that begins with "_" lies between a watched directory and a key. */
function isHidden(watched: string, key: string): boolean {
  return watched.length <= key.length && key.slice(watched.length).includes("/_");
}
