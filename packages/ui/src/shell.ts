import type { Clock } from "@kvorum/base";
import { computed, type Signal, signal } from "@preact/signals";
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { Access } from "./access/access.ts";
import { Diagnostics } from "./api/diagnostics.ts";
import { Gateway } from "./api/gateway.ts";
import { GuardedWrites } from "./api/guarded-writes.ts";
import type { Session } from "./api/session.ts";
import { Store } from "./api/store.ts";
import { UserActivity } from "./api/user-activity.ts";
import { MemberTasks } from "./cluster/member-tasks.ts";
import type { HostResponse } from "./host-api.ts";
import type { UnsavedEdit } from "./keys/drafts.ts";
import { KeysState } from "./keys/keys-state.ts";
import { hasLease } from "./leases/leases.ts";
import { LiveState } from "./live/live-state.ts";
import { fragmentOfPlace, type Place } from "./place.ts";
import { RevertState } from "./revert/revert-state.ts";

/** All state of the web console. `main.tsx` builds one for each session. */
export class Shell {
  readonly clock: Clock;
  readonly place: Signal<Place>;
  readonly session: Session;
  readonly activity: UserActivity;
  readonly gateway: Gateway;
  readonly store: Store;
  readonly diagnostics: Diagnostics;
  readonly writes: GuardedWrites;
  readonly keys: KeysState;
  readonly live: LiveState;
  readonly revert: RevertState;
  readonly tasks: MemberTasks;
  readonly access: Access;
  readonly host = signal<HostResponse | undefined>(undefined);
  /** In whose name the console asks; undefined: nobody's. */
  readonly userName = computed(() => this.session.user ?? this.host.value?.user ?? undefined);

  constructor(options: {
    readonly clock: Clock;
    readonly place: Signal<Place>;
    readonly session: Session;
  }) {
    this.clock = options.clock;
    this.place = options.place;
    this.session = options.session;
    this.activity = new UserActivity(this.clock);
    this.gateway = new Gateway(this.session, this.activity, this.clock);
    this.store = new Store(this.gateway);
    this.diagnostics = new Diagnostics(this.gateway, async () => (await this.#knownHost()).kind);
    this.writes = new GuardedWrites(this.gateway);
    this.access = new Access(this.gateway);
    this.keys = new KeysState({
      clock: this.clock,
      store: this.store,
      writes: this.writes,
      diagnostics: this.diagnostics,
      hasLease: (id) => hasLease(this.gateway, id),
      readable: async () => {
        const { isAuthEnabled } = await this.meetHost();
        const name = this.userName.value;
        return name === undefined || isAuthEnabled === false
          ? undefined
          : this.access.readable(name);
      },
    });
    this.place.subscribe(() => {
      this.keys.drafts.isCreating.value = false;
    });
    this.live = new LiveState(this.clock, (request, call) =>
      this.gateway.watch(request, { ...call, isPolling: true }),
    );
    this.revert = new RevertState({
      gateway: this.gateway,
      diagnostics: this.diagnostics,
      onWritten: () => void this.keys.refresh(),
    });
    this.tasks = new MemberTasks(this.clock, this.gateway);
  }

  /** Whether the end of the session would lose an edit or interrupt a revert. */
  get hasUnfinishedWork(): boolean {
    return this.keys.drafts.unsaved.value.length > 0 || this.revert.isWriting;
  }

  /** Asks who serves the console, and in whose name. */
  async meetHost(): Promise<HostResponse> {
    const host = await this.gateway.host<HostResponse>("host");
    this.host.value = host;
    return host;
  }

  async signIn(name: string, password: string): Promise<void> {
    this.session.signedIn(name, await this.gateway.authenticate(name, password));
  }

  go(place: Place): void {
    window.location.hash = fragmentOfPlace(place);
  }

  /** Shows the form of an unsaved edit, from any screen. */
  openEdit({ key }: UnsavedEdit): void {
    const { keys, place } = this;
    // An edit is shown only beside the newest revision.
    if (key !== undefined && keys.atRevision.peek() !== 0) {
      keys.revision.value = "";
      void keys.refreshList();
    }
    const choosePane = () => {
      keys.drafts.isCreating.value = key === undefined;
    };
    choosePane();
    if (place.peek().screen === "keys" && place.peek().key === key) return;
    // Each change of the place closes the form of a new key.
    window.addEventListener("hashchange", choosePane, { once: true, signal: this.session.ended });
    this.go({ screen: "keys", key });
  }

  async #knownHost(): Promise<HostResponse> {
    return this.host.peek() ?? this.meetHost();
  }
}

export const ShellContext = createContext<Shell | undefined>(undefined);

export function useShell(): Shell {
  const shell = useContext(ShellContext);
  if (shell === undefined)
    throw new Error("this component is rendered outside the console's shell");
  return shell;
}
