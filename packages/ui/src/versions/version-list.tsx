import { useCallback } from "preact/hooks";
import type { Bytes } from "../api/bytes.ts";
import type { KeyValue } from "../api/store.ts";
import { Failure } from "../parts/failure.tsx";
import { bytesText, integerText } from "../parts/number-text.ts";
import { Time } from "../parts/time.tsx";
import { useResponse } from "../parts/use-response.ts";
import { useShell } from "../shell.ts";
import { Difference } from "../values/difference.tsx";
import { ValueView } from "../values/value-view.tsx";
import { DeletionSearch, type DeletionSearchOptions } from "./deletion-search.ts";
import { RecordedVersions } from "./recorded-versions.ts";
import { VersionWalk } from "./version-walk.ts";
import type { VersionLine, Versions, VersionsEnd } from "./versions.ts";

export interface VersionListProps {
  readonly name: Bytes;
  /** The newest revision to include; 0: all. */
  readonly revision: number;
  /** Undefined: the key does not exist. */
  readonly newest: KeyValue | undefined;
  /** Begins a change that makes a version the newest. */
  readonly onBringBack: (version: KeyValue) => void;
}

/** What each version of a key changed, newest first, and when the key was deleted. */
export function VersionList({ name: key, revision, newest, onBringBack }: VersionListProps) {
  const { store, gateway, diagnostics, clock, keys } = useShell();
  const open = useCallback(
    async (signal: AbortSignal): Promise<Versions> => {
      const watch: Watch = (request, options) => gateway.watch(request, options);
      const deletions = new DeletionSearch({ key, clock, store, watch });
      // If no member can be asked, the walk still works, or reports the error itself.
      const versions = (await diagnostics.isAvailable().catch(() => false))
        ? new RecordedVersions({ diagnostics, key, revision })
        : new VersionWalk({ store, deletions, key, newest });
      signal.addEventListener("abort", () => versions.stop());
      void versions.start();
      return versions;
    },
    // `revision` stands for `newest`, of which each read makes another copy.
    [store, gateway, diagnostics, clock, key, revision, keys.refreshes.value],
  );
  const versions = useResponse(open)[0].value.value;
  if (versions === undefined) return <p class="quiet">Reading …</p>;
  const lines = versions.lines.value;
  return (
    <div class="versions">
      <ol>
        {lines.map((line, i) => (
          <li key={line.revision}>
            <header>
              <h2>Revision {integerText(line.revision)}</h2>
              <Time timeMs={line.timeMs} />
              <span class={line.kind === "deleted" ? "deleted" : "quiet"}>{factsOf(line)}</span>
              {line.kind === "deleted" ? (
                <UndoDeletion name={key} revision={line.revision} />
              ) : line.revision === newest?.modRevision ? null : (
                <button type="button" class="plain" onClick={() => onBringBack(line.version)}>
                  Bring back …
                </button>
              )}
            </header>
            {line.kind === "deleted" ? null : (
              <VersionBody
                version={line.version}
                older={lines[i + 1]}
                isOldest={!versions.isReading.value}
              />
            )}
          </li>
        ))}
      </ol>
      {versions.error.value === undefined ? null : <Failure error={versions.error.value} />}
      <ListEnd versions={versions} />
    </div>
  );
}

type Watch = DeletionSearchOptions["watch"];

/** One request often deletes a whole folder. */
function UndoDeletion({ name, revision }: { readonly name: Bytes; readonly revision: number }) {
  const shell = useShell();
  const folder = shell.keys.folderOf(name);
  if (folder === "") return null;
  const revert = () => {
    shell.revert.prepare(folder, revision - 1);
    shell.go({ screen: "revert", key: undefined });
  };
  return (
    <button type="button" class="plain" onClick={revert}>
      Revert its folder to before this …
    </button>
  );
}

function factsOf(line: VersionLine): string {
  if (line.kind === "deleted") return "the key was deleted";
  const { version, value } = line.version;
  return `version ${integerText(version)}, ${bytesText(value.length)}`;
}

function VersionBody(props: {
  readonly version: KeyValue;
  readonly older: VersionLine | undefined;
  /** Whether no older line is on its way. */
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
function ListEnd({ versions }: { readonly versions: Versions }) {
  const oldest = versions.lines.value.at(-1);
  const end = versions.end.value;
  const isReading = versions.isReading.value;
  const isCreation = oldest?.kind === "version" && oldest.version.version === 1;
  const search = oldest === undefined ? "Look for its deletion" : "Look for an earlier deletion";
  return (
    <>
      <p class="quiet" role="status">
        {isCreation ? `The key was created at revision ${integerText(oldest.revision)}. ` : null}
        {end === undefined ? null : endText(end, oldest)}
      </p>
      {end !== undefined ? null : (
        <button type="button" disabled={isReading} onClick={() => void versions.more()}>
          {isReading ? "Reading …" : versions.needsSearch ? search : "Older versions"}
        </button>
      )}
    </>
  );
}

function endText(end: VersionsEnd, oldest: VersionLine | undefined): string {
  if (end.kind === "created") {
    return oldest === undefined ? "No earlier version was found." : "There was none before.";
  }
  if (end.revision === undefined) {
    return "Older versions have been compacted.";
  }
  return `Earlier history is compacted up to revision ${integerText(end.revision)}.`;
}
