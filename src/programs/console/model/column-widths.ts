// Sizes the columns of the service list by their content. The browser would measure only the rendered
// rows, so the columns would move while the list scrolls.
import type { Group } from './group.ts';
import type { Instance } from './messages.ts';

/** Bounds the work, which is repeated for every change. */
const MAX_SERVICES = 200;
const MAX_INSTANCES = 3;
/** In characters, as are the limits below. */
const PADDING = 3;
const HEALTH = 32;

/** Returns a percentage for each column. */
export function serviceColumnWidths(services: readonly Group[]): readonly number[] {
  const sampled = services.slice(0, MAX_SERVICES);
  const instances: Instance[] = [];
  for (const { entries } of sampled) {
    const end = instances.length + MAX_INSTANCES;
    for (const { instance } of entries.values()) if (instances.push(instance) === end) break;
  }
  const widths = [
    // Names are in bold.
    1.3 *
      fit(
        sampled.map(({ name }) => name),
        12,
        32,
      ),
    fit(
      instances.map(({ namespace }) => namespace),
      10,
      20,
    ),
    HEALTH + PADDING,
    fit(
      instances.map(({ version }) => version),
      8,
      16,
    ),
    fit(
      instances.map(({ zone }) => zone),
      8,
      16,
    ),
    fit(
      instances.map(({ tags }) => tags.join(', ')),
      6,
      30,
    ),
  ];
  const total = widths.reduce((sum, width) => sum + width);
  return widths.map((width) => (100 * width) / total);
}

const fit = (texts: readonly string[], min: number, max: number): number =>
  Math.min(max, Math.max(min, ...texts.map(({ length }) => length))) + PADDING;
