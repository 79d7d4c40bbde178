// Describes what a service definition does to a service or to one of its instances.
import { parseCopyId } from '../lib/copy-id.ts';
import { plural } from '../lib/plural.ts';
import { printable } from '../lib/printable.ts';
import { timeAgo } from '../lib/time-text.ts';
import {
  decodeInstance,
  type DefinitionChange,
  type DefinitionTable,
  type InstanceRecord,
  ownStatus,
  type PortMap,
  type Selector,
} from '../registry/index.ts';

/** For example `app=payment, version v2`. */
function selectorText({ services, metadata, tags, version, zone, region }: Selector): string {
  const named = Object.entries({ version, zone, region }).filter(([, value]) => value !== '');
  return printable(
    [
      ...(services.length === 0 ? [] : [`service ${services.join(' or ')}`]),
      ...Array.from(metadata, ([key, value]) => `${key}=${value}`),
      ...tags.map((tag) => `tag ${tag}`),
      ...named.map(([field, value]) => `${field} ${value}`),
    ].join(', '),
  );
}

/** Sentences about the service's definition; '' if it has none. */
export function definitionText(
  table: DefinitionTable,
  { namespace, serviceName }: Pick<InstanceRecord, 'namespace' | 'serviceName'>,
  nowMs: number,
): string {
  const found = table.get(namespace, serviceName);
  if (found === undefined) return '';
  const { selector, split, failover, minHealthy } = found.definition;
  const status = table.status(namespace, serviceName);
  const { activeFailover, splitHealthy, updatedBy } = status;
  const subsets = split.map(
    (subset, at) =>
      `${subset.percent}% to ${selectorText(subset.selector)} (${splitHealthy[at]} healthy)`,
  );
  const threshold = `fewer than ${plural(minHealthy, 'instance')} ${minHealthy === 1 ? 'is' : 'are'} healthy`;
  return [
    `Its definition was last changed ${updatedBy && `by ${updatedBy} `}${timeAgo(status.updatedAtMs, nowMs)}.`,
    selector && `It selects ${selectorText(selector)}.`,
    split.length > 0 &&
      `It sends ${subsets.join(', ')} and the rest to the others (${splitHealthy.at(-1)} healthy).`,
    activeFailover.length > 0 && `Failover to ${activeFailover.join(' and ')} is active.`,
    activeFailover.length === 0 &&
      failover.length > 0 &&
      `It fails over to ${failover.join(', then ')} when ${threshold}.`,
    status.incomplete && 'A limit has left some instances without a copy or weight.',
  ]
    .filter((sentence) => typeof sentence === 'string')
    .join(' ');
}

const MAX_CHANGE_LENGTH = 300;

/** Describes an entry of the audit log, with all the rules that a put has left. */
export function definitionChangeText({ definition, version, isDeleted }: DefinitionChange): string {
  if (isDeleted) return `definition ${version} removed`;
  const { selector, ports, split, failover, minHealthy } = definition;
  const rules = [
    selector && `selects ${selectorText(selector)}`,
    split.length > 0 &&
      `split ${split.map((one) => `${one.percent}% to ${selectorText(one.selector)}`).join(', ')}`,
    failover.length > 0 && `failover to ${failover.join(', ')} (min_healthy ${minHealthy})`,
    ports.length > 0 && `ports ${ports.map(portText).join(', ')}`,
  ].filter((rule) => typeof rule === 'string');
  const text = `definition ${version}: ${rules.join('; ') || 'no rules'}`;
  return text.length > MAX_CHANGE_LENGTH ? `${text.slice(0, MAX_CHANGE_LENGTH)}…` : text;
}

/** As in the flag, for example `http=80:8080`. */
function portText({ name, port, targetPort, targetName }: PortMap): string {
  const target = targetName || targetPort;
  return `${name && `${name}=`}${port}${target === 0 ? '' : `:${target}`}`;
}

/** Whether the instance would get traffic, but for a split that gives its subset none. */
export const isSplitOff = (record: InstanceRecord, original = record): boolean =>
  record.status === 'starting' && ownStatus(original) === 'healthy';

/** Sentences about what a definition does to the instance; '' if nothing. */
export function membershipText(table: DefinitionTable, record: InstanceRecord): string {
  const { namespace, serviceName, instanceId, status } = record;
  const originalId = parseCopyId(instanceId)?.originalId;
  const { weight, registeredWeight } = decodeInstance(record.encoded);
  const sentences: string[] = [];
  if (originalId !== undefined) {
    const how = table.isFailoverMember(namespace, serviceName, originalId)
      ? 'fails over to'
      : 'selects';
    sentences.push(`It is a copy of ${originalId}, which the definition of ${serviceName} ${how}.`);
  }
  if (registeredWeight !== 0 && status === 'healthy') {
    sentences.push(
      `The split of ${serviceName} sets its weight to ${weight} (registered: ${registeredWeight}).`,
    );
  }
  return sentences.join(' ');
}
