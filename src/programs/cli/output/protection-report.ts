// Describes the protection of services, for `rollcall protect` and `rollcall status`.
import { plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import { durationText } from '../../../shared/text/time-text.ts';
import type { GetProtectionResponse__Output as Protection } from '../../../shared/schema/gen/rollcall/v1/GetProtectionResponse.ts';
import { qualifiedName } from './definition-text.ts';

const MAX_LISTED = 20;

export const defaultText = ({ protect, last_resort_ms: limitMs }: Protection): string =>
  `by default, services are ${protect === 'ON' ? 'protected' : 'not protected'}; a last resort lasts ${durationText(limitMs)}`;

type ServiceName = Pick<Protection['outages'][number], 'namespace' | 'name'>;

const argumentsOf = ({ namespace, name }: ServiceName): string =>
  namespace === 'default' ? name : `${name} --namespace ${namespace}`;

/** `omitted` counts the items that the node has left out. */
function limited(lines: readonly string[], omitted: number, what: string): readonly string[] {
  const more = Math.max(0, lines.length - MAX_LISTED) + omitted;
  return [...lines.slice(0, MAX_LISTED), ...(more > 0 ? [`and ${more} more ${what}`] : [])];
}

/** The services that are down, with the cause first, and then those that are recovering. */
function outageLines(protection: Protection, command: string): readonly string[] {
  const lastResorts = new Map(protection.last_resorts.map((one) => [qualifiedName(one), one]));
  const down = new Set(protection.outages.map(qualifiedName));
  const others = protection.last_resorts
    .filter((one) => !down.has(qualifiedName(one)))
    .map((one) => ({ ...one, cause: '', total: one.instances, last_resorts: one.instances }));
  const lineOf = (one: Omit<Protection['outages'][number], 'state'>): string => {
    const lastResort = lastResorts.get(qualifiedName(one));
    const state = lastResort?.recovering && one.cause === '' ? 'is recovering' : 'is down';
    const lead = `${qualifiedName(one)} ${state}${one.cause && `: ${one.cause}`}`;
    if (one.total === 0)
      return `${lead}. It has no instance: start one, or run ${command} retire ${argumentsOf(one)}`;
    const limit = lastResort ? ` for ${durationText(lastResort.remaining_ms)} more` : '';
    const traffic =
      one.last_resorts === 0
        ? 'No instance gets traffic'
        : `It uses ${plural(one.last_resorts, 'failed instance')} as a last resort${limit}`;
    return `${lead}. ${traffic}: see ${command} explain --service ${argumentsOf(one)}`;
  };
  const omitted = Math.max(protection.more_outages, protection.more_last_resorts);
  const outages = protection.outages.filter(({ state }) => state !== 'stopped');
  return limited([...outages, ...others].map(lineOf), omitted, 'down or recovering');
}

/** One line for each problem of a protected service or an election, the worst first. */
export function protectionReport(protection: Protection, command: string): readonly string[] {
  const { suspended } = protection;
  const conflicts = protection.address_conflicts.map(
    (one) =>
      `${qualifiedName(one)} uses ${one.instance_id} as a last resort, but another client has registered its address ${one.address}: if the instance has stopped, run ${command} deregister ${argumentsOf({ ...one, name: one.instance_id })}`,
  );
  const causes = new Map(protection.diagnoses.map((one) => [qualifiedName(one), one.cause]));
  const degraded = protection.degraded.map(
    (one) =>
      `${qualifiedName(one)} is degraded: ${causes.get(qualifiedName(one)) ?? `${one.failed} failing`}. It has lost most of its instances, and has ${one.healthy} healthy: see ${command} explain --service ${argumentsOf(one)}`,
  );
  const elections = protection.election_problems.map(({ sentence }) => sentence);
  return [
    ...outageLines(protection, command),
    ...limited(elections, protection.more_election_problems, 'problems of elections'),
    ...limited(conflicts, protection.more_address_conflicts, 'with an address conflict'),
    ...limited(degraded, protection.more_degraded, 'with most instances lost'),
    ...suspended.map(
      (name) =>
        `the restored split of ${name} is suspended, because it would exclude every healthy instance: remove it with ${command} split SERVICE --off, or confirm it by setting it again with --force`,
    ),
  ].map((line) => printable(line));
}
