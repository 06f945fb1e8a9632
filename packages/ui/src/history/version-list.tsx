import { useEffect, useMemo } from "preact/hooks";
import type { KeyValue } from "../api/store.js";
import { Failure } from "../parts/failure.js";
import { bytesText, integerText } from "../parts/number-text.js";
import { useShell } from "../shell.js";
import { Difference } from "../values/difference.js";
import { ValueView } from "../values/value-view.js";
import { DeletionSearch } from "./deletion-search.js";
import { type HistoryLine, VersionWalk } from "./version-walk.js";

export interface VersionListProps {
  readonly newest: KeyValue;
  /** Begins a change that makes a version the newest. */
  readonly onBringBack: (version: KeyValue) => void;
}

/** What each version of a key changed, newest first, and when the key was deleted. */
export function VersionList({ newest, onBringBack }: VersionListProps) {
  const { store, gateway } = useShell();
  const walk = useMemo(() => {
    const watch: Watch = (request, options) => gateway.watch(request, options);
    return new VersionWalk({
      ...{ store, newest },
      deletions: new DeletionSearch({ key: newest.key, store, watch }),
    });
  }, [store, gateway, newest]);
  useEffect(() => {
    void walk.start();
    return () => walk.stop();
  }, [walk]);
  const lines = walk.lines.value;
  return (
    <div class="versions">
      <ol>
        {lines.map((line, i) => (
          <li key={line.revision}>
            <header>
              <h2>Revision {integerText(line.revision)}</h2>
              <span class="quiet">{factsOf(line)}</span>
              {i === 0 || line.kind === "deleted" ? null : (
                <button type="button" class="plain" onClick={() => onBringBack(line.version)}>
                  Bring back …
                </button>
              )}
            </header>
            {line.kind === "deleted" ? null : (
              <VersionBody
                version={line.version}
                older={lines[i + 1]}
                isOldest={walk.end.value !== undefined}
              />
            )}
          </li>
        ))}
      </ol>
      {walk.error.value === undefined ? null : <Failure error={walk.error.value} />}
      <ListEnd walk={walk} />
    </div>
  );
}

type Watch = ConstructorParameters<typeof DeletionSearch>[0]["watch"];

function factsOf(line: HistoryLine): string {
  if (line.kind === "deleted") return "the key was deleted";
  const { version, value } = line.version;
  return `version ${integerText(version)}, ${bytesText(value.length)}`;
}

function VersionBody(props: {
  readonly version: KeyValue;
  readonly older: HistoryLine | undefined;
  /** Whether nothing older will come. */
  readonly isOldest: boolean;
}) {
  const { version, older, isOldest } = props;
  if (older?.kind === "version") {
    return <Difference before={older.version.value} after={version.value} />;
  }
  const isWhole = isOldest || version.version === 1;
  return isWhole ? <ValueView value={version.value} /> : <p class="quiet">Reading …</p>;
}

/** Why the list ends where it does, and how it goes on. */
function ListEnd({ walk }: { readonly walk: VersionWalk }) {
  const { creation } = walk;
  const end = walk.end.value;
  const created =
    creation && `The key was created at revision ${integerText(creation.createRevision)}.`;
  const compacted =
    end?.kind !== "compacted"
      ? undefined
      : end.revision === undefined
        ? "Older versions are compacted: the cluster has forgotten them."
        : `What was before is compacted up to revision ${integerText(end.revision)}: the cluster has forgotten it.`;
  return (
    <>
      <p class="quiet" role="status">
        {created} {end?.kind === "created" ? "There was none before." : compacted}
      </p>
      {end !== undefined ? null : (
        <button type="button" disabled={walk.isReading.value} onClick={() => void walk.more()}>
          {walk.isReading.value
            ? "Reading …"
            : creation === undefined
              ? "Older versions"
              : "Look for an earlier deletion"}
        </button>
      )}
    </>
  );
}
