// Display text for the parts of a service definition.
import type { Definition, PortMap, Selector } from './messages.ts';

export function selectorText(selector: Selector): string {
  const { metadata, tags, services } = selector;
  return [
    ...Object.entries(metadata).map(([key, value]) => `${key}=${value}`),
    ...tags.map((tag) => `tag ${tag}`),
    ...(['version', 'zone', 'region'] as const)
      .filter((field) => selector[field] !== '')
      .map((field) => `${field} ${selector[field]}`),
    ...(services.length === 0 ? [] : [`from ${services.join(' or ')}`]),
  ].join(', ');
}

export const portText = ({ name, port, target_port, target_name }: PortMap): string =>
  `${name} ${port} → ${target_name || target_port || 'main port'}`.trim();

/** One line for each subset, and one for the other members if they have a share or exist. */
export function splitShares({ split, status }: Definition): readonly string[] {
  const line = (name: string, percent: number, at: number): string =>
    `${percent}% ${name} (${status.split_healthy[at] ?? 0} healthy)`;
  const lines = split.map(({ selector, percent }, at) => line(selectorText(selector), percent, at));
  const rest = split.reduce((left, { percent }) => left - percent, 100);
  const hasOthers = rest > 0 || (status.split_healthy[split.length] ?? 0) > 0;
  return hasOthers ? [...lines, line('others', rest, split.length)] : lines;
}
