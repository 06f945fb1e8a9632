import { Rate, SHOWN_SECONDS } from "./rate.js";

const HEIGHT = 26;
const WIDTH = 2 * SHOWN_SECONDS;

/** Changes per second, as a number and as a curve of the last minute. */
export function RateView({ counts }: { readonly counts: readonly number[] }) {
  const mean = Rate.mean(counts);
  const most = Math.max(1, ...counts);
  // Without the second that is not over, which would always fall.
  const points = counts
    .slice(0, -1)
    .map((count, i) => `${2 * i},${(HEIGHT - 1 - (count / most) * (HEIGHT - 3)).toFixed(1)}`);
  const text = mean === 0 || mean >= 9.95 ? mean.toFixed(0) : mean.toFixed(1);
  return (
    <p class="rate">
      <svg viewBox={`0 0 ${WIDTH} ${HEIGHT}`} width={WIDTH} height={HEIGHT} aria-hidden="true">
        <polyline points={points.join(" ")} />
      </svg>
      <span>
        <strong>{text}</strong> changes/s
      </span>
    </p>
  );
}
