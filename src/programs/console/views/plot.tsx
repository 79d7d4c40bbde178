// A small chart of the last hour. The caption shows the values under the pointer, or the latest.
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type Plotter from 'uplot';
import { formatExactTime, formatTime, shortCount } from '../model/format.ts';
import { drawPlot, type LineStyle, PLOT_HEIGHT, plotData } from './plotter.ts';

export interface Line {
  readonly name: string;
  readonly lineStyle: LineStyle;
  /** null marks a missing data point. */
  readonly values: readonly (number | null)[];
}

interface PlotProps {
  readonly name: string;
  /** Formats the values in the caption and on the axis. Default: as a count. */
  readonly format?: (value: number) => string;
  /** Unix seconds. */
  readonly times: readonly number[];
  readonly lines: readonly Line[];
}

export function Plot({ name, format = shortCount, times, lines }: PlotProps): VNode {
  const [hovered, onHover] = useState<number | undefined>(undefined);
  const box = usePlotter({ times, lines, format }, onHover);
  const at = hovered ?? times.length - 1;
  const atMs = (times[at] ?? 0) * 1000;
  const formatValue = (value: number | null = null): string =>
    value === null ? '–' : format(value);
  return (
    <figure class="plot">
      <figcaption>
        <b>{name}</b>
        {lines.map(({ name: line, lineStyle, values }) => (
          <span key={line} class={lineStyle}>{`${line} ${formatValue(values[at])}`}</span>
        ))}
        {hovered === undefined ? undefined : (
          <time title={formatExactTime(atMs)}>{formatTime(atMs, Date.now())}</time>
        )}
      </figcaption>
      <div ref={box} aria-hidden="true" />
    </figure>
  );
}

function usePlotter(
  { times, lines, format }: Required<Omit<PlotProps, 'name'>>,
  onHover: (index: number | undefined) => void,
) {
  const box = useRef<HTMLDivElement>(null);
  const plotter = useRef<Plotter | undefined>(undefined);
  const data = plotData(
    times,
    lines.map(({ values }) => values),
  );
  const latest = useRef(data);
  latest.current = data;
  const [isDark, setDark] = useState(DARK_MODE_QUERY.matches);
  useEffect(() => {
    const onChange = (): void => setDark(DARK_MODE_QUERY.matches);
    DARK_MODE_QUERY.addEventListener('change', onChange);
    return () => DARK_MODE_QUERY.removeEventListener('change', onChange);
  }, []);
  useEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const styles = lines.map(({ lineStyle }) => lineStyle);
    const drawn = drawPlot(element, { lineStyles: styles, format }, latest.current, onHover).then(
      (plot) => {
        plotter.current = plot;
        plot.setData(latest.current);
        return plot;
      },
    );
    const observer = new ResizeObserver(() =>
      plotter.current?.setSize({ width: element.clientWidth, height: PLOT_HEIGHT }),
    );
    observer.observe(element);
    return () => {
      observer.disconnect();
      plotter.current = undefined;
      void drawn.then((plot) => plot.destroy());
    };
  }, [isDark]);
  useEffect(() => plotter.current?.setData(latest.current), [times]);
  return box;
}

const DARK_MODE_QUERY = matchMedia('(prefers-color-scheme: dark)');
