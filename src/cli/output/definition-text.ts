// Formats service definitions for display.
import { DEFAULT_NAMESPACE } from '../../lib/label.ts';
import { plural } from '../../lib/plural.ts';
import { printable } from '../../lib/printable.ts';
import type { Definition__Output as Definition } from '../../schema/gen/rollcall/v1/Definition.ts';
import type { PortMap__Output } from '../../schema/gen/rollcall/v1/PortMap.ts';
import type { Selector__Output } from '../../schema/gen/rollcall/v1/Selector.ts';
import { formatTable } from './table.ts';

export const qualifiedName = ({
  namespace,
  name,
}: Pick<Definition, 'namespace' | 'name'>): string =>
  namespace === '' || namespace === DEFAULT_NAMESPACE ? name : `${namespace}/${name}`;

export function selectorText(selector: Selector__Output | null): string {
  if (selector === null) return '';
  const { metadata, tags, services } = selector;
  return [
    ...Object.entries(metadata).map(([key, value]) => `${key}=${value}`),
    ...tags.map((tag) => `tag ${tag}`),
    ...(['version', 'zone', 'region'] as const).flatMap((field) =>
      selector[field] === '' ? [] : `${field} ${selector[field]}`,
    ),
    ...(services.length === 0 ? [] : [`from ${services.join(' or ')}`]),
  ].join(' and ');
}

/** In the syntax of --port. */
function portText({ name, port, target_port, target_name }: PortMap__Output): string {
  const target = target_name || target_port;
  return `${name && `${name}=`}${port}${target ? `:${target}` : ''}`;
}

/** The subsets, followed by the other members if they have a share or exist. */
function splitParts({ split, status }: Definition): readonly (readonly [string, number])[] {
  const healthy = status?.split_healthy ?? [];
  const parts = split.map(
    ({ selector, percent }, at) =>
      [`${selectorText(selector)}: ${percent}%`, healthy[at] ?? 0] as const,
  );
  const rest = split.reduce((left, { percent }) => left - percent, 100);
  const others = healthy[split.length] ?? 0;
  return split.length > 0 && rest + others > 0 ? [...parts, [`others: ${rest}%`, others]] : parts;
}

const failoverText = ({ failover, status }: Definition): string =>
  failover
    .map((service) => (status?.active_failover.includes(service) ? `${service} (active)` : service))
    .join(', ');

const INCOMPLETE =
  'a limit has left instances without their copy or weight: narrow the definition and apply it again';

/** `state` follows the name in the first line. */
export function definitionDetails(definition: Definition, state: string): string {
  const { selector, ports, failover, min_healthy: minHealthy, status } = definition;
  const below = `below ${plural(minHealthy || 1, 'healthy instance')}`;
  const lines: readonly (readonly [string, string])[] = [
    ['selector', selectorText(selector)],
    ['ports', ports.map(portText).join(', ')],
    ...splitParts(definition).map(
      ([share, count]) => ['split', `${share}, ${count} healthy`] as const,
    ),
    ['failover', failover.length === 0 ? '' : `${failoverText(definition)}, ${below}`],
    ['incomplete', status?.incomplete === true ? INCOMPLETE : ''],
  ];
  const { healthy = 0, total = 0 } = status ?? {};
  const health =
    total === 0 ? 'no instances' : `${healthy} of ${plural(total, 'instance')} healthy`;
  return [
    `${qualifiedName(definition)}: ${state}, ${health}`,
    ...lines.flatMap(([name, value]) => (value === '' ? [] : `  ${name.padEnd(10)} ${value}`)),
  ]
    .map((line) => printable(line))
    .join('\n');
}

export function definitionTable(definitions: readonly Definition[], showScope: boolean): string {
  const headings = ['service', 'healthy', 'total', 'selector', 'ports', 'split', 'failover'];
  return formatTable(
    [...(showScope ? ['namespace'] : []), ...headings],
    definitions.map((definition) => {
      const { namespace, name, selector, ports, status } = definition;
      return [
        ...(showScope ? [namespace] : []),
        name,
        status?.healthy ?? 0,
        `${status?.total ?? 0}${status?.incomplete === true ? ' (incomplete)' : ''}`,
        selectorText(selector),
        ports.map(portText).join(','),
        splitParts(definition)
          .map(([share]) => share)
          .join(', '),
        failoverText(definition),
      ];
    }),
  );
}
