import { useShell } from "../shell.ts";
import type { Result } from "./question.ts";
import { Time } from "./time.tsx";

type Age = Pick<Result<unknown>, "readAtMs" | "isOld">;

/** Says when the data of a view were read, and warns if they are old. */
export function ReadAt({ readAtMs, isOld }: Age) {
  const { clock } = useShell();
  if (readAtMs === undefined) return null;
  const time = <Time timeMs={readAtMs} nowMs={clock.wallMs()} />;
  if (!isOld) return <p class="quiet read-at">Read at {time}</p>;
  return (
    <p class="warning" role="status">
      <strong>Not current.</strong> This is how it was at {time}.
    </p>
  );
}

/** The warning alone, for a view that polls. */
export function OldMark(age: Age) {
  return age.isOld ? <ReadAt {...age} /> : null;
}
