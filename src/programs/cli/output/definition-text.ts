// Formats service definitions for display.
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import { plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import { policyText, portText, selectorText } from '../../../shared/model/routing/rule-text.ts';
import { splitTraffic } from '../../../shared/model/routing/split-traffic.ts';
import type { Definition__Output as Definition } from '../../../shared/schema/gen/rollcall/v1/Definition.ts';
import { protectionText } from '../../../shared/model/health/protection.ts';
import { formatTable } from './table.ts';
import { policyFrom } from '../../../shared/model/routing/call-policy.ts';

export const qualifiedName = ({
  namespace,
  name,
}: Pick<Definition, 'namespace' | 'name'>): string =>
  namespace === '' || namespace === DEFAULT_NAMESPACE ? name : `${namespace}/${name}`;

const failoverText = ({ failover, status }: Definition): string =>
  failover
    .map((service) => (status?.active_failover.includes(service) ? `${service} (active)` : service))
    .join(', ');

const protectText = ({ protect, last_resort_ms: lastResortMs }: Definition): string =>
  protect === 'UNSPECIFIED'
    ? ''
    : protectionText({ isOn: protect === 'DEFAULT' ? undefined : protect === 'ON', lastResortMs });

const INCOMPLETE =
  'some instances are not copied or reweighted yet: if this lasts, a limit was reached, and rollcall status gives the remedy';

/** `state`, such as `created`, is printed after the name in the first line. */
export function definitionDetails(definition: Definition, state: string): string {
  const { selector, ports, split, failover, min_healthy: minHealthy, status } = definition;
  const below = `below ${plural(minHealthy || 1, 'healthy instance')}`;
  const { healthy = 0, total = 0 } = status ?? {};
  const shares = splitTraffic(definition);
  // If the subsets take all traffic, the other members do not count as healthy.
  const mayHaveStandbys = split.length > 0 && shares.length === split.length && healthy < total;
  const lines: readonly (readonly [string, string])[] = [
    ['selector', selectorText(selector)],
    ['ports', ports.map(portText).join(', ')],
    ...shares.map((share) => ['split', `${share.subset}: ${share.text}, ${share.state}`] as const),
    ['split', mayHaveStandbys ? 'others: 0%, on standby' : ''],
    ['failover', failover.length === 0 ? '' : `${failoverText(definition)}, ${below}`],
    ['policy', policyText(policyFrom(definition.call_policy))],
    ['protect', protectText(definition)],
    ['incomplete', status?.incomplete === true ? INCOMPLETE : ''],
  ];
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
  const showPolicy = definitions.some(({ call_policy }) => call_policy);
  const showProtect = definitions.some((one) => protectText(one) !== '');
  return formatTable(
    [
      ...(showScope ? ['namespace'] : []),
      ...headings,
      ...(showPolicy ? ['policy'] : []),
      ...(showProtect ? ['protect'] : []),
    ],
    definitions.map((definition) => {
      const { namespace, name, selector, ports, status } = definition;
      return [
        ...(showScope ? [namespace] : []),
        name,
        status?.healthy ?? 0,
        `${status?.total ?? 0}${status?.incomplete === true ? ' (incomplete)' : ''}`,
        selectorText(selector),
        ports.map(portText).join(','),
        splitTraffic(definition)
          .map(({ subset, text }) => `${subset}: ${text}`)
          .join(', '),
        failoverText(definition),
        ...(showPolicy ? [policyText(policyFrom(definition.call_policy))] : []),
        ...(showProtect ? [protectText(definition)] : []),
      ];
    }),
  );
}
