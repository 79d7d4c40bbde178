// Draws lines over time with uPlot, in the colours that page.css gives the element.
import type { default as Plotter, Options, Series } from 'uplot';
import { formatMinute } from '../model/format.ts';

export const PLOT_HEIGHT = 128;

export type LineStyle = 'accent' | 'muted';
/** Headroom above the maximum value, which is labelled on the axis. */
const HEADROOM = 1.15;

interface Appearance {
  readonly lineStyles: readonly LineStyle[];
  /** Formats a label of the axis. */
  readonly format: (value: number) => string;
}

type Data = Parameters<Plotter['setData']>[0];

export const plotData = (
  times: readonly number[],
  lines: readonly (readonly (number | null)[])[],
): Data => [[...times], ...lines.map((line) => [...line])];

/** Calls `onHover` with the index of the data point under the pointer. Loads uPlot lazily. */
export async function drawPlot(
  element: HTMLElement,
  { lineStyles, format }: Appearance,
  data: Data,
  onHover: (index: number | undefined) => void,
): Promise<Plotter> {
  const { default: UPlot } = await import('uplot');
  const style = getComputedStyle(element);
  const colours = { accent: style.color, muted: style.outlineColor };
  const series = lineStyles.map(
    (lineStyle): Series => ({
      stroke: colours[lineStyle],
      width: 1.5,
      points: { show: true, size: 3, fill: colours[lineStyle] },
    }),
  );
  const options: Options = {
    width: element.clientWidth,
    height: PLOT_HEIGHT,
    // Leaves space for half of the last time label.
    padding: [8, 20, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(1, max) * HEADROOM] } },
    axes: [
      {
        size: 28,
        space: 70,
        incrs: [60, 120, 300, 600, 900, 1800],
        stroke: colours.muted,
        grid: { show: false },
        ticks: { stroke: colours.muted, width: 1, size: 4 },
        values: (_plot, splits) => splits.map((seconds) => formatMinute(seconds * 1000)),
      },
      {
        // Fits the widest label, such as `1.84 ms`.
        size: 60,
        stroke: colours.muted,
        grid: { stroke: style.borderTopColor, width: 1 },
        ticks: { show: false },
        splits: (_plot, _axis, _min, max) => [0, max / HEADROOM],
        values: (_plot, splits) => splits.map(format),
      },
    ],
    series: [{}, ...series],
    hooks: { setCursor: [({ cursor }) => onHover(cursor.idx ?? undefined)] },
  };
  return new UPlot(options, data, element);
}
