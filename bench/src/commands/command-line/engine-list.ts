import { BackendError, isEngineName, shownBackend } from "@kvorum/backends";
import { BenchError } from "../../bench-error.ts";
import type { SettingPosition } from "../../compare/run-record.ts";
import { kvorumTarget, type Target } from "../../compare/servers/target.ts";

/** An engine with its settings and server flags, some of which may have a list of values. */
interface Contender {
  /** With the first value of each list. */
  text: string;
  readonly lists: { readonly axis: string; readonly offset: number; readonly values: string[] }[];
}

/**
 * The targets of `--engines`. An entry that is no engine is another value of the setting before it,
 * as in "leveldb?block=4KiB,64KiB&cache=1MB,8MB", and each combination of values gets a target.
 * @param flagLists the flags that have a list too
 * @throws BenchError "USAGE"
 */
export async function namedTargets(list: string, flagLists: readonly string[]): Promise<Target[]> {
  const contenders: Contender[] = [];
  const entries = list.split(",");
  for (const [i, entry] of entries.entries()) {
    try {
      await kvorumTarget(entry);
      contenders.push({ text: entry, lists: [] });
    } catch (cause) {
      if (!(cause instanceof BackendError)) throw cause;
      const isEngine = isEngineName(entry.split(/[?\s]/)[0]!) || /^\.{0,2}\//.test(entry);
      if (isEngine || i === 0) throw unusable(cause);
      if (await addValue(contenders.at(-1)!, entry)) continue;
      const followsSettings = contenders.some(
        ({ text }) => shownBackend(text) !== text || /\s--/.test(text),
      );
      if (!followsSettings) throw unusable(cause);
      // It may be the rest of a password, so it is not quoted.
      const remedy = "If it belongs to the setting before it, write that comma as %2C";
      throw new BenchError("USAGE", `--engines: entry ${i + 1} is no storage engine. ${remedy}`);
    }
  }
  for (const { lists } of contenders) checkLists([...flagLists, ...lists.map(({ axis }) => axis)]);
  return Promise.all(contenders.flatMap(targetsOf));
}

/** @throws BenchError "USAGE" if a sweep would have more than two dimensions */
export function checkLists(axes: readonly string[]): void {
  if (axes.length <= 2) return;
  const remedy = "a sweep takes two at most, so give the others one value each";
  throw new BenchError("USAGE", `${axes.join(", ")} are ${axes.length} lists: ${remedy}`);
}

/**
 * Takes `entry` as another value of the last setting, with any further settings behind it, if it can
 * be one. A secret is hidden in the target's name, and so takes none. A server flag may itself take
 * a list, so only numbers sweep it.
 */
async function addValue(contender: Contender, entry: string): Promise<boolean> {
  const { text, lists } = contender;
  const [, value, further = ""] = /^([\w.]+)((?:&|\s+--).*)?$/.exec(entry) ?? [];
  const [, axis, first] = /[?& ]([\w-]+)=([\w.]+)$/.exec((await usable(text)).name) ?? [];
  if (value === undefined || axis === undefined || first === undefined) return false;
  if (axis.startsWith("--") && !(/^\d/.test(first) && /^\d/.test(value))) return false;
  const offset = text.lastIndexOf(first);
  if (lists.at(-1)?.offset !== offset) lists.push({ axis, offset, values: [first] });
  lists.at(-1)!.values.push(value);
  contender.text += further;
  return true;
}

function targetsOf({ text, lists }: Contender): Promise<Target>[] {
  const combinations = lists.reduce<string[][]>(
    (all, { values }) => all.flatMap((chosen) => values.map((value) => [...chosen, value])),
    [[]],
  );
  return combinations.map(async (chosen) => {
    const target = await usable(
      lists.reduceRight(
        (own, { offset, values }, i) =>
          own.slice(0, offset) + chosen[i] + own.slice(offset + values[0]!.length),
        text,
      ),
    );
    const point =
      lists.length > 0 &&
      positionOf(
        target.name,
        lists.map(({ axis }) => axis),
        chosen,
      );
    return point ? { ...target, point } : target;
  });
}

function positionOf(
  name: string,
  axes: readonly string[],
  values: readonly string[],
): SettingPosition {
  const [axis, value] = [axes.at(-1)!, values.at(-1)!];
  const curve = name.replace(new RegExp(`(?<=[?& ]${axis})=[^& ]*`), "");
  if (axes.length === 1) return { axis, value, curve };
  return { axis, value, curve, outer: positionOf(curve, axes.slice(0, -1), values.slice(0, -1)) };
}

function usable(contender: string): Promise<Target> {
  return kvorumTarget(contender).catch((error) => {
    throw error instanceof BackendError ? unusable(error) : error;
  });
}

function unusable(cause: BackendError): BenchError {
  return new BenchError("USAGE", cause.message.replace(/^--backend/, "--engines"), { cause });
}
