import { useSignal } from "@preact/signals";
import { useCallback, useEffect } from "preact/hooks";
import { SignIn } from "./access/sign-in.tsx";
import { SignOutQuestion } from "./access/sign-out.tsx";
import { UsersScreen } from "./access/users-screen.tsx";
import { AlarmBanner } from "./cluster/alarms.tsx";
import { BackupBanner } from "./cluster/backup.tsx";
import { ClusterScreen } from "./cluster/cluster-screen.tsx";
import type { SummaryResponse } from "./host-api.ts";
import { KeysScreen } from "./keys/keys-screen.tsx";
import { FailedWrites, UNSAVED, UnsavedMark } from "./keys/unsaved.tsx";
import { LeasesScreen } from "./leases/leases-screen.tsx";
import { LiveScreen } from "./live/live-screen.tsx";
import { integerText } from "./parts/number-text.ts";
import type { Result } from "./parts/question.ts";
import { Time } from "./parts/time.tsx";
import { usePolledResponse } from "./parts/use-response.ts";
import { fragmentOfPlace, type ScreenName } from "./place.ts";
import { RevertScreen } from "./revert/revert-screen.tsx";
import { useShell } from "./shell.ts";
import { TrafficScreen } from "./traffic/traffic-screen.tsx";
import { UsageScreen } from "./usage/usage-screen.tsx";

const TITLES: Readonly<Record<ScreenName, string>> = {
  keys: "Keys",
  live: "Live",
  usage: "Usage",
  traffic: "Traffic",
  leases: "Leases",
  revert: "Revert",
  cluster: "Cluster",
  users: "Users",
};

/** The frame around all views. */
export function WebConsole() {
  const shell = useShell();
  const { place, session } = shell;
  const isSigningOut = useSignal(false);
  const { screen } = place.value;
  const summary = useSummary();
  useEffect(() => {
    const keep = (event: BeforeUnloadEvent) => {
      if (shell.hasUnfinishedWork) event.preventDefault();
    };
    window.addEventListener("beforeunload", keep);
    return () => window.removeEventListener("beforeunload", keep);
  }, [shell]);
  useEffect(() => {
    document.title = `${TITLES[screen]} · Kvorum`;
  }, [screen]);
  const signOut = () => {
    if (shell.hasUnfinishedWork) isSigningOut.value = true;
    else session.signOut();
  };
  return (
    <>
      <header class="bar">
        <a class="brand" href={fragmentOfPlace({ screen: "keys", key: undefined })}>
          <Mark />
          Kvorum
        </a>
        <Navigation screen={screen} />
        <Connection
          revision={summary.isOld ? undefined : summary.value?.revision}
          onSignOut={signOut}
        />
      </header>
      <div>
        <ContactWarning summary={summary} />
        {/* The Cluster view shows the alarms itself, with a button to disarm them. */}
        <AlarmBanner alarms={screen === "cluster" ? [] : (summary.value?.alarms ?? [])} />
        <BackupBanner />
        {session.isLocked ? null : <FailedWrites />}
        {session.isLocked || !isSigningOut.value ? null : (
          <SignOutQuestion onCancel={() => (isSigningOut.value = false)} />
        )}
      </div>
      <main class={session.isLocked ? "locked" : undefined} tabIndex={-1}>
        <ScreenBody screen={screen} />
      </main>
      <SignIn />
    </>
  );
}

function Navigation({ screen }: { readonly screen: ScreenName }) {
  const { keys, live } = useShell();
  const marked = keys.drafts.unsaved.value.length > 0 ? "keys" : undefined;
  const lastKeyOf = (name: ScreenName) =>
    name === "keys" ? keys.openKey.value : name === "live" ? live.watched.value : undefined;
  return (
    <nav aria-label="Pages">
      {(Object.keys(TITLES) as ScreenName[]).map((name) => (
        <a
          key={name}
          href={fragmentOfPlace({ screen: name, key: lastKeyOf(name) || undefined })}
          aria-current={name === screen ? "page" : undefined}
          aria-description={name === marked ? UNSAVED : undefined}
        >
          {TITLES[name]}
          {name === marked ? <UnsavedMark /> : null}
        </a>
      ))}
    </nav>
  );
}

function ScreenBody({ screen }: { readonly screen: ScreenName }) {
  switch (screen) {
    case "keys":
      return <KeysScreen />;
    case "live":
      return <LiveScreen />;
    case "usage":
      return <UsageScreen />;
    case "traffic":
      return <TrafficScreen />;
    case "leases":
      return <LeasesScreen />;
    case "revert":
      return <RevertScreen />;
    case "cluster":
      return <ClusterScreen />;
    case "users":
      return <UsersScreen />;
  }
}

/** A silent or cut-off member looks like a quiet cluster, above all in Live. */
function ContactWarning({ summary }: { readonly summary: Result<SummaryResponse> }) {
  const { clock } = useShell();
  if (!summary.isOld && summary.value?.hasLeader !== false) return null;
  return (
    <p class="warning" role="status">
      <strong>Not current.</strong>{" "}
      {summary.isOld ? (
        <>
          The console last heard from the cluster at{" "}
          <Time timeMs={summary.readAtMs} nowMs={clock.wallMs()} />.
        </>
      ) : (
        "The member that answers has no leader, so it may not know the latest changes."
      )}
    </p>
  );
}

/** What the console is connected to, and who is signed in. */
function Connection({
  revision,
  onSignOut,
}: {
  revision: number | undefined;
  onSignOut: () => void;
}) {
  const { host, session, userName, activity } = useShell();
  const user = userName.value;
  const isAuthEnabled = host.value?.isAuthEnabled === true;
  return (
    <div class="connection">
      <span class="quiet">{host.value?.endpoints.join(", ")}</span>
      {activity.isPaused.value ? <strong>Updates paused while you are away</strong> : null}
      {revision === undefined ? null : (
        <span class="revision">revision {integerText(revision)}</span>
      )}
      {user === undefined ? null : <span>{user}</span>}
      {session.token.value !== undefined ? (
        <button type="button" class="plain" onClick={onSignOut}>
          Sign out
        </button>
      ) : isAuthEnabled ? (
        <button type="button" class="plain" onClick={() => session.ask()}>
          Sign in
        </button>
      ) : null}
    </div>
  );
}

/** Three members that reach each other. */
function Mark() {
  return (
    <svg viewBox="0 0 24 24" width="22" height="22" aria-hidden="true">
      <path d="M12 6 5 18h14z" />
      <circle cx="12" cy="5.5" r="3.2" />
      <circle cx="5" cy="18.5" r="3.2" />
      <circle cx="19" cy="18.5" r="3.2" />
    </svg>
  );
}

const SUMMARY_EVERY_MS = 3_000;

/** The cluster's revision and alarms. The result's age tells every view if the cluster responds. */
function useSummary(): Result<SummaryResponse> {
  const { gateway, place, keys } = useShell();
  const ask = useCallback(
    (signal: AbortSignal) => gateway.summary({ signal, isPolling: true, neverPrompts: true }),
    [gateway],
  );
  const [result, askAgain] = usePolledResponse(ask, { everyMs: SUMMARY_EVERY_MS });
  const isAtCluster = place.value.screen === "cluster";
  // Ask again on leaving the Cluster screen, where alarms are disarmed.
  useEffect(() => (isAtCluster ? () => void askAgain() : undefined), [isAtCluster, askAgain]);
  const revision = result.value.value?.revision;
  useEffect(() => {
    if (revision !== undefined) keys.noteRevision(revision);
  }, [keys, revision]);
  return result.value;
}
