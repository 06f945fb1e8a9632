import { useSignal } from "@preact/signals";
import { useEffect, useLayoutEffect, useMemo } from "preact/hooks";
import { keyText } from "../api/key-text.ts";
import { Failure } from "../parts/failure.tsx";
import { countText, integerText } from "../parts/number-text.ts";
import { IntegerField, TextField } from "../parts/text-field.tsx";
import { Time } from "../parts/time.tsx";
import { fragmentOfPlace } from "../place.ts";
import { useShell } from "../shell.ts";
import { Difference } from "../values/difference.tsx";
import { previewOf } from "../values/preview.ts";
import type { LiveState, NumberedLine } from "./live-state.ts";
import { Rate, SHOWN_SECONDS } from "./rate.ts";
import { RevisionTimes } from "./revision-times.ts";
import type { ChangeLine } from "./watch-feed.ts";

/** Lines that are drawn; a filter finds older ones. */
const DRAWN_LINES_MAX = 300;

/** Every change below a prefix as it happens. */
export function LiveScreen() {
  const { live, place, diagnostics } = useShell();
  const wanted = place.value.key ?? "";
  useLayoutEffect(() => live.showPrefix(wanted), [live, wanted]);
  const lines = live.shown.value;
  const times = useMemo(() => new RevisionTimes(diagnostics), [diagnostics, live.starts.value]);
  useEffect(() => {
    if (live.isOutdated.peek()) return;
    const drawn = lines.slice(0, DRAWN_LINES_MAX);
    const revisions = drawn.flatMap((line) => ("key" in line ? line.revision : []));
    if (revisions.length > 0) void times.show(revisions);
  }, [live, times, lines]);
  return (
    <div class="live">
      <LiveBar live={live} />
      <WatchStatus live={live} />
      {live.error.value === undefined ? null : (
        <Failure error={live.error.value}>
          {live.isOutdated.value ? (
            <button type="button" onClick={() => live.startAnew()}>
              Start anew
            </button>
          ) : null}
        </Failure>
      )}
      {times.error.value === undefined ? null : (
        <p class="quiet">The recorded times can't be read: {times.error.value.message}</p>
      )}
      {live.dropped.value === 0 ? null : (
        <p class="warning">
          Live keeps only the newest lines, and has dropped{" "}
          {countText(live.dropped.value, "older change")}, also for the filter. To see them, watch a
          longer prefix from an earlier revision.
        </p>
      )}
      {live.waiting.value === 0 ? null : (
        <button type="button" class="waiting" onClick={() => live.pause(false)}>
          Paused. Show {countText(live.waiting.value, "new line")}
        </button>
      )}
      {lines.some((line) => "key" in line) ? (
        <FeedHeadings />
      ) : !live.isRunning.value || live.isPaused.value ? null : (
        <p class="empty">
          {live.filter.value === ""
            ? "Changes appear here as soon as somebody makes one."
            : "No change matches the filter yet."}
        </p>
      )}
      <ol class="feed" aria-label="Changes, newest first">
        {lines.slice(0, DRAWN_LINES_MAX).map((line) => (
          <FeedRow key={line.id} line={line} times={times} />
        ))}
      </ol>
      {lines.length > DRAWN_LINES_MAX ? (
        <p class="quiet">
          {integerText(lines.length - DRAWN_LINES_MAX)} older lines are not shown.
        </p>
      ) : null}
    </div>
  );
}

/** Names the prefix of the lines, since the field may hold one that is not watched yet. */
function WatchStatus({ live }: { readonly live: LiveState }) {
  const prefix = live.watched.value ?? "";
  const keys =
    prefix === "" ? (
      "all keys"
    ) : (
      <>
        keys that begin with <span class="key-name">{keyText(prefix)}</span>
      </>
    );
  return (
    <p class={live.isRunning.value ? "quiet" : "warning"} role="status">
      {live.isRunning.value ? (
        <>Changes of {keys}</>
      ) : (
        <>
          <strong>Not watching.</strong> New changes of {keys} are not shown.
        </>
      )}
    </p>
  );
}

function LiveBar({ live }: { readonly live: LiveState }) {
  const shell = useShell();
  const { isRunning, isPaused } = live;
  return (
    <form
      class="live-bar"
      onSubmit={(event) => {
        event.preventDefault();
        live.start();
        shell.go({ screen: "live", key: live.watched.peek() || undefined });
      }}
    >
      <TextField
        label="Keys that begin with"
        value={live.prefix}
        isWide
        class="mono"
        placeholder="all"
      />
      <IntegerField label="From revision" value={live.fromRevision} placeholder="now" />
      <button type="submit" class={isRunning.value ? "" : "main"}>
        {isRunning.value ? "Restart watch" : "Watch"}
      </button>
      {isRunning.value ? (
        <button type="button" onClick={() => live.stop()}>
          Stop
        </button>
      ) : null}
      <TextField
        label="Show only keys with"
        value={live.filter}
        class="mono"
        placeholder="case-sensitive"
      />
      <button
        type="button"
        aria-pressed={isPaused.value}
        onClick={() => live.pause(!isPaused.peek())}
      >
        {isPaused.value ? "Resume" : "Pause"}
      </button>
      <button type="button" onClick={() => live.clear()}>
        Clear
      </button>
      {isRunning.value ? <RateView counts={live.counts.value} /> : null}
    </form>
  );
}

function FeedHeadings() {
  return (
    <div class="feed-headings">
      <span class="time">Time</span>
      <span class="change">Change</span>
      <span class="feed-key">Key</span>
      <span class="feed-value">Value</span>
      <span class="feed-revision">Revision</span>
    </div>
  );
}

function FeedRow({ line, times }: { readonly line: NumberedLine; readonly times: RevisionTimes }) {
  const { clock } = useShell();
  const recordedMs = "key" in line ? times.byRevision.value.get(line.revision) : undefined;
  const time = <Time timeMs={recordedMs ?? line.atMs} nowMs={clock.wallMs()} />;
  if (!("key" in line)) {
    return (
      <li class={`feed-${line.kind}`}>
        {time}
        <span>{line.text}</span>
      </li>
    );
  }
  return (
    <li>
      <ChangeRow line={line} time={time} />
    </li>
  );
}

function ChangeRow({ line, time }: { line: ChangeLine; time: preact.ComponentChild }) {
  const isOpen = useSignal(false);
  return (
    <details
      onToggle={(event) => {
        isOpen.value = event.currentTarget.open;
      }}
    >
      <summary>
        {time}
        <span class={`change ${line.kind}`}>{line.kind}</span>
        <span class="feed-key">{keyText(line.key)}</span>
        <span class="feed-value">{line.kind === "deleted" ? "" : previewOf(line.value)}</span>
        <span class="feed-revision">{integerText(line.revision)}</span>
      </summary>
      {isOpen.value ? (
        <div class="feed-detail">
          {line.before === undefined && line.kind !== "created" ? (
            <p class="quiet">The old value is not known.</p>
          ) : null}
          <Difference before={line.before?.value ?? ""} after={line.value} />
          <a href={fragmentOfPlace({ screen: "keys", key: line.key })}>Open this key</a>
        </div>
      ) : null}
    </details>
  );
}

const CURVE_HEIGHT = 26;
const CURVE_WIDTH = 2 * SHOWN_SECONDS;

/** Changes per second, as a number and as a curve of the last minute. */
function RateView({ counts }: { readonly counts: readonly number[] }) {
  const mean = Rate.mean(counts);
  const most = Math.max(1, ...counts);
  // Without the second that is not over, which would always fall.
  const points = counts
    .slice(0, -1)
    .map(
      (count, i) =>
        `${2 * i},${(CURVE_HEIGHT - 1 - (count / most) * (CURVE_HEIGHT - 3)).toFixed(1)}`,
    );
  const text = mean === 0 || mean >= 9.95 ? mean.toFixed(0) : mean.toFixed(1);
  return (
    <p class="rate">
      <svg
        viewBox={`0 0 ${CURVE_WIDTH} ${CURVE_HEIGHT}`}
        width={CURVE_WIDTH}
        height={CURVE_HEIGHT}
        aria-hidden="true"
      >
        <polyline points={points.join(" ")} />
      </svg>
      <span>
        <strong>{text}</strong> changes/s
      </span>
    </p>
  );
}
