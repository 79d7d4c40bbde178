// Describes what a service definition does to a service or to one of its instances.
import { parseCopyId } from '../../shared/model/routing/copy-id.ts';
import { printable } from '../../shared/text/printable.ts';
import {
  type PortMapFields,
  policyText,
  portText,
  type SelectorFields,
  selectorText,
} from '../../shared/model/routing/rule-text.ts';
import {
  type Split,
  splitSentence,
  splitTraffic,
} from '../../shared/model/routing/split-traffic.ts';
import { protectionText } from '../../shared/model/health/protection.ts';
import { durationText, timeAgo } from '../../shared/text/time-text.ts';
import {
  decodeInstance,
  type Definition,
  type DefinitionChange,
  type DefinitionTable,
  type InstanceRecord,
  type PortMap,
  type Registry,
  type Selector,
} from '../registry/index.ts';

const selectorFields = (selector: Selector): SelectorFields => ({
  ...selector,
  metadata: Object.fromEntries(selector.metadata),
});

/** A split in the shape that the API returns. */
export const splitFields = (split: Definition['split'], healthy: readonly number[]): Split => ({
  split: split.map(({ selector, percent }) => ({ selector: selectorFields(selector), percent })),
  status: { split_healthy: healthy },
});

const portFields = ({ name, port, targetPort, targetName }: PortMap): PortMapFields => ({
  name,
  port,
  target_port: targetPort,
  target_name: targetName,
});

/** For example `app=payment`, or `all instances from payment`. */
const selectedText = (selector: Selector): string =>
  selectorText(selectorFields(selector)).replace(/^from /, 'all instances from ');

/** Sentences about the service's definition; '' if it has none. */
export function definitionText(
  table: DefinitionTable,
  { namespace, serviceName }: Pick<InstanceRecord, 'namespace' | 'serviceName'>,
  nowMs: number,
): string {
  const found = table.get(namespace, serviceName);
  if (found === undefined) return '';
  const { selector, split, failover, minHealthy, callPolicy } = found.definition;
  const status = table.status(namespace, serviceName);
  const { activeFailover, splitHealthy, updatedBy } = status;
  const threshold =
    minHealthy === 1 ? 'no instance is healthy' : `fewer than ${minHealthy} instances are healthy`;
  const sentences = [
    `Its definition was last changed ${updatedBy && `by ${updatedBy} `}${timeAgo(status.updatedAtMs, nowMs)}.`,
    selector && `It selects ${selectedText(selector)}.`,
    split.length > 0 && splitSentence(splitFields(split, splitHealthy)),
    activeFailover.length > 0 && `Failover to ${activeFailover.join(' and ')} is active.`,
    activeFailover.length === 0 &&
      failover.length > 0 &&
      `It fails over to ${failover.join(', then ')} when ${threshold}.`,
    callPolicy && `Its call policy is: ${policyText(callPolicy)}.`,
    status.incomplete && 'A limit was reached, so some instances were not copied or reweighted.',
  ];
  return printable(sentences.filter((sentence) => typeof sentence === 'string').join(' '));
}

/** Sentences about the service's last resort and suspended split; '' if it has neither. */
export function protectionNote({ protection }: Registry, namespace: string, name: string): string {
  const isService = (one: { readonly namespace: string; readonly name: string }): boolean =>
    one.namespace === namespace && one.name === name;
  const found = protection.lastResorts().find(isService);
  const state = found?.isRecovering ? 'An instance has recovered' : 'No instance is healthy';
  return [
    found &&
      `${state}, and ${protection.isProtected(namespace, name) ? 'the service' : 'its source'} is protected: its failed instances stay in use for ${durationText(found.remainingMs)} more. To end that now, use rollcall protect ${name}${namespace === 'default' ? '' : ` --namespace ${namespace}`} --end-last-resort.`,
    protection.suspended().some(isService) &&
      "The service's split was restored from a backup. It is suspended, because it would exclude every healthy instance.",
  ]
    .filter((sentence) => typeof sentence === 'string')
    .join(' ');
}

const MAX_CHANGE_LENGTH = 300;

/** Describes a change to a definition by listing all of its rules after the change. */
export function definitionChangeText(change: DefinitionChange): string {
  const { definition, version, isDeleted, isRetirement, splitHealthy } = change;
  if (isRetirement) return 'service retired';
  if (isDeleted) return `definition ${version} removed`;
  return truncated(`definition ${version}: ${rulesText(definition, splitHealthy)}`);
}

function truncated(text: string): string {
  return text.length > MAX_CHANGE_LENGTH
    ? `${text.slice(0, MAX_CHANGE_LENGTH).toWellFormed()}…`
    : text;
}

/** All rules of a definition, in one line. With `splitHealthy`, the shares are those of callers. */
export function rulesText(definition: Definition, splitHealthy: readonly number[] = []): string {
  const { selector, ports, split, failover, minHealthy, callPolicy, protection } = definition;
  const shares = splitTraffic(splitFields(split, splitHealthy)).slice(0, split.length);
  const rules = [
    selector && `selects ${selectedText(selector)}`,
    split.length > 0 &&
      `split ${shares.map(({ text, subset }) => `${text} to ${subset}`).join(', ')}`,
    failover.length > 0 && `failover to ${failover.join(', ')} (min_healthy ${minHealthy})`,
    ports.length > 0 && `ports ${ports.map(portFields).map(portText).join(', ')}`,
    callPolicy && `call policy ${policyText(callPolicy)}`,
    protection && `protection ${protectionText(protection)}`,
  ].filter((rule) => typeof rule === 'string');
  return printable(rules.join('; ') || 'no rules');
}

/** Sentences about what a definition does to the instance; '' if nothing. */
export function membershipText(table: DefinitionTable, record: InstanceRecord): string {
  const { namespace, serviceName, instanceId, status } = record;
  const originalId = parseCopyId(instanceId)?.originalId;
  const { weight, registeredWeight } = decodeInstance(record.encoded);
  const sentences: string[] = [];
  if (originalId !== undefined) {
    const verb = table.isFailoverMember(namespace, serviceName, originalId)
      ? 'fails over to'
      : 'selects';
    sentences.push(
      `It is a copy of ${originalId}, which the definition of ${serviceName} ${verb}.`,
    );
  }
  if (registeredWeight !== 0 && status === 'healthy') {
    sentences.push(
      `The split of ${serviceName} sets its weight to ${weight} (registered: ${registeredWeight}).`,
    );
  }
  return sentences.join(' ');
}
