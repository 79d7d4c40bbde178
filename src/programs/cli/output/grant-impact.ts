// Formats what `token change` and `token revoke` have taken from a grant's clients.
import { joinNames, plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import type { GrantImpact__Output } from '../../../shared/schema/gen/rollcall/v1/GrantImpact.ts';
import type { GrantUse__Output } from '../../../shared/schema/gen/rollcall/v1/GrantUse.ts';

const MAX_LINES = 20;

/** A revocation takes all permissions, so it is only worth a report if it has affected a client. */
export const isUnused = (impact: GrantImpact__Output | null): boolean =>
  impact === null ||
  impact.instances.length + impact.watches.length + impact.unchecked_nodes.length === 0;

export function impactLines(name: string, impact: GrantImpact__Output | null): readonly string[] {
  if (impact === null) return [];
  const { removed, instances, watches, unchecked_nodes: unchecked } = impact;
  return [
    `${name} has lost ${removed.join(' ')}`,
    ...linesOf(instances, (use) => {
      const more = use.count > use.names.length ? ', …' : '';
      return `${plural(use.count, 'instance')} of ${serviceOf(use)} can no longer send heartbeats: ${use.names.join(', ')}${more}`;
    }),
    ...linesOf(
      watches,
      (use) =>
        `${use.count} ${use.count === 1 ? 'watch' : 'watches'} of ${serviceOf(use)} lost access, from ${use.names.join(', ')}`,
    ),
    ...(unchecked.length === 0
      ? []
      : [`  not checked for heartbeats and watches: ${joinNames(unchecked)} (unreachable)`]),
  ].map(printable);
}

function linesOf(
  uses: readonly GrantUse__Output[],
  format: (use: GrantUse__Output) => string,
): readonly string[] {
  const rest = uses.length - MAX_LINES;
  const more = rest > 0 ? [`and those of ${plural(rest, 'more service')}`] : [];
  return [...uses.slice(0, MAX_LINES).map(format), ...more].map((line) => `  ${line}`);
}

const serviceOf = ({ namespace, service }: GrantUse__Output): string =>
  service === '' ? 'various services' : `${namespace}/${service}`;
