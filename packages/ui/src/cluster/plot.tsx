import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import type { PlotRows } from "./member-curves.ts";

export interface PlotProps {
  readonly rows: PlotRows;
  /** The colour of each row, as the name of a property of the style sheet. */
  readonly colours: readonly string[];
  readonly textOf: (value: number) => string;
}

const HEIGHT = 130;

/** Curves over time. Hidden from screen readers: the latest values are shown beside it as text. */
export function Plot({ rows, colours, textOf }: PlotProps) {
  const place = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const colourList = colours.join();
  useEffect(() => {
    const element = place.current!;
    const make = () => {
      plot.current?.destroy();
      plot.current = new uPlot(
        optionsOf(element, colourList.split(","), textOf),
        [[], ...colourList.split(",").map(() => [])],
        element,
      );
    };
    make();
    const dark = window.matchMedia("(prefers-color-scheme: dark)");
    dark.addEventListener("change", make);
    const observer = new ResizeObserver(() =>
      plot.current?.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    observer.observe(element);
    return () => {
      dark.removeEventListener("change", make);
      observer.disconnect();
      plot.current?.destroy();
    };
  }, [colourList, textOf]);
  useEffect(() => {
    plot.current?.setData(rows as uPlot.AlignedData);
  }, [rows]);
  return <div class="plot" ref={place} aria-hidden="true" />;
}

function optionsOf(
  element: HTMLElement,
  colours: readonly string[],
  textOf: (value: number) => string,
): uPlot.Options {
  // A canvas understands neither CSS variables nor `light-dark()`, so resolve the colours here.
  const probe = document.createElement("span");
  element.append(probe);
  const colourOf = (name: string) => {
    probe.style.color = `var(--${name})`;
    return getComputedStyle(probe).color;
  };
  const axis = {
    stroke: colourOf("quiet"),
    font: "11px system-ui, sans-serif",
    grid: { stroke: colourOf("line"), width: 1 },
    ticks: { show: false },
  };
  const series = colours.map((name) => ({
    stroke: colourOf(name),
    width: 1.5,
    // A value without neighbours makes no line.
    points: { show: true, size: 4, fill: colourOf(name), filter: lonelyValues },
  }));
  probe.remove();
  return {
    width: element.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    // A time label is centered on its mark, which may be at the right edge.
    padding: [8, 28, 0, 0],
    cursor: { show: false },
    series: [{}, ...series],
    scales: { y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.1 : 1] } },
    axes: [
      { ...axis, size: 26, gap: 9, space: 70, values: (_plot, times) => clockTexts(times) },
      { ...axis, size: 62, space: 34, values: (_plot, values) => values.map(textOf) },
    ],
  };
}

function lonelyValues(plot: uPlot, series: number): number[] {
  const values = plot.data[series]!;
  const isMissing = (i: number) => values[i] === null || values[i] === undefined;
  return [...values.keys()].filter((i) => !isMissing(i) && isMissing(i - 1) && isMissing(i + 1));
}

const hour = { hour: "2-digit", minute: "2-digit" } as const;
const minutes = new Intl.DateTimeFormat("en-GB", hour);
const seconds = new Intl.DateTimeFormat("en-GB", { ...hour, second: "2-digit" });

/** With seconds where two marks would read the same without. */
function clockTexts(times: readonly number[]): string[] {
  const isClose = times.length > 1 && times[1]! - times[0]! < 60;
  return times.map((time) => (isClose ? seconds : minutes).format(time * 1_000));
}
