// Describes changes from the watch stream and from the journal (audit log), stating each fact once.
import { categoryOf, conditionLabel } from '../../../shared/model/health/condition.ts';
import { withoutChecker, withoutProbes } from '../../../shared/model/health/explanation-text.ts';
import type { CatalogueEvent } from './catalogue.ts';
import { type DisplayStatus, badgeVariant } from './display-status.ts';
import type { DefinitionChange, History, HistoryEntry, Instance } from './messages.ts';
import { wordsOf } from './search.ts';

export interface ChangeItem {
  readonly key: string;
  readonly atMs: number;
  /** The changed instance, or the service that was retired or whose definition changed. */
  readonly subject: Instance | DefinitionChange;
  /** Undefined for a change to a definition, which has no status. */
  readonly variant: DisplayStatus | 'gone' | 'warning' | undefined;
  /** A summary of the change, such as `starting → healthy`. */
  readonly what: string;
  /** The reason, actor and source address, where known. */
  readonly details: readonly string[];
  /** In the feed, the ids of all instances with this change. */
  readonly instanceIds?: readonly string[];
}

/** Labels for the registry's built-in reasons. User-supplied reasons are shown as they are. */
const REASONS = new Map([
  ['ttl_expired', 'missed heartbeats (ttl_expired)'],
  ['checks_failed', 'a check failed'],
  ['checks_passed', 'its checks passed'],
  ['silent', 'missed heartbeats'],
  ['crashed', 'it crashed'],
  ['heard', 'heartbeats resumed'],
  ['last_resort', 'no instance is healthy'],
  ['last_resort_ended', 'the last resort ended'],
  ['demoted', 'it responds like a standby'],
  ['moved', 'it moved to another service'],
  ['deregistered', ''],
]);
/** The reasons that the journal's summary of a status change already states. */
const SUMMARIZED_REASONS = new Set(['checks_failed', 'checks_passed', 'silent', 'heard']);

export const reasonLabel = (reason: string): string => REASONS.get(reason) ?? reason;

/** The leader is the actor of the cluster's own changes, but is not the node that ran a check. */
const actorLabel = (actor: string, from = ''): string =>
  actor === '' || (actor.startsWith('node ') && from === '') ? '' : `by ${actor}`;

/** Drops a resulting status that only repeats its cause, as in `reported draining, now draining`. */
const withoutEcho = (what: string): string =>
  what.replace(/^(reported (\w+)), now \2$/, '$1').replace(/^(in maintenance), now \w+$/, '$1');

const nonEmpty = (...parts: readonly string[]): readonly string[] => parts.filter(Boolean);

export function itemOfEvent({
  id,
  atMs,
  instance,
  before,
  isGone,
  reason,
  actor,
}: CatalogueEvent): ChangeItem {
  const [previous, current] = [before && conditionLabel(before), conditionLabel(instance)];
  const isNew = instance.generation === instance.revision;
  const changed =
    previous === undefined || previous === current
      ? `changed, ${current}`
      : `${previous} → ${current}`;
  return {
    key: `event ${id}`,
    atMs,
    subject: instance,
    variant: isGone ? 'gone' : badgeVariant(instance),
    what: isGone ? 'gone' : isNew ? `registered, ${current}` : changed,
    details: nonEmpty(reasonLabel(reason), actorLabel(actor)),
  };
}

/** `what` is '' if the entry records only a probe. */
export function itemOfEntry(entry: HistoryEntry): ChangeItem {
  const { revision, at_ms, actor, from, reason, change } = entry;
  const what = entry.what && withoutProbes(entry.what);
  const { instance, kind } = change;
  const isSummarized = kind === 'put' && what !== undefined && SUMMARIZED_REASONS.has(reason);
  // In an entry without a condition, only the summary has the results of checks.
  const isWarning = badgeVariant(instance) === 'healthy' && /\bcheck \S+ warns\b/.test(what ?? '');
  return {
    key: `${revision} ${instance.namespace} ${instance.instance_id}`,
    atMs: Number(at_ms),
    subject: instance,
    variant: kind === 'remove' ? 'gone' : isWarning ? 'warning' : badgeVariant(instance),
    what: withoutEcho(what ?? (kind === 'remove' ? 'gone' : conditionLabel(instance)))
      .replace(/now unhealthy$/, `now ${conditionLabel(instance)}`)
      .replace(/^removed, was (?:starting|unhealthy)/, `removed, was ${conditionLabel(instance)}`),
    details: nonEmpty(
      isSummarized ? '' : reasonLabel(reason),
      actorLabel(actor, from),
      from && `from ${from}`,
    ),
  };
}

/** Merges a page's changes to instances and to definitions, newest first. */
export function itemsOfHistory(
  { entries, definition_changes }: History,
  pageNumber = 0,
): readonly ChangeItem[] {
  const items = entries.map(itemOfEntry);
  for (const [index, change] of definition_changes.toReversed().entries()) {
    const { at_ms, actor, from, what } = change;
    items.splice(change.newer_entries, 0, {
      key: `definition ${pageNumber} ${index}`,
      atMs: Number(at_ms),
      subject: change,
      variant: undefined,
      what,
      details: nonEmpty(actor && `by ${actor}`, from && `from ${from}`),
    });
  }
  return items.filter(({ what }) => what !== '');
}

/** The cluster has only added evidence on an instance that had already failed. */
const isProbe = ({ instance, before, isGone, reason, actor }: CatalogueEvent): boolean =>
  !isGone &&
  reason === '' &&
  actorLabel(actor) === '' &&
  before?.generation === instance.generation &&
  categoryOf(instance) === 'failing' &&
  conditionLabel(before) === conditionLabel(instance);

const LAST_RESORT = 'now a last resort';

/**
 * Words a change so that it reads the same for all instances of a service: by version, and without
 * addresses and nodes. A failure that starts a last resort becomes two items.
 */
function feedItems(item: ChangeItem, { version }: Instance): readonly ChangeItem[] {
  const what = withoutChecker(item.what).replace(/^((?:registered|removed,).*) at \S+$/, '$1');
  const hasVersion = version !== '' && /^(?:registered|removed|gone)/.test(what);
  const details = [
    ...(hasVersion ? [`version ${version}`] : []),
    ...item.details.filter((one) => !/^from \S+$/.test(one)),
  ];
  if (!what.endsWith(LAST_RESORT)) return what === '' ? [] : [{ ...item, what, details }];
  const cause = what.slice(0, -LAST_RESORT.length);
  return [
    { ...item, key: `${item.key} use`, what: LAST_RESORT, details: [reasonLabel('last_resort')] },
    ...(cause === '' ? [] : [{ ...item, what: `${cause}now failing`, details }]),
  ];
}

const MERGE_MS = 10_000;

/**
 * What has happened to the services, newest first: the events, and then the older entries. The same
 * change to several instances of a service within MERGE_MS is one item.
 */
export function feedOf(
  events: readonly CatalogueEvent[],
  entries: readonly HistoryEntry[],
): readonly ChangeItem[] {
  const items = [
    ...events.flatMap((one) => (isProbe(one) ? [] : feedItems(itemOfEvent(one), one.instance))),
    ...entries.flatMap((one) => feedItems(itemOfEntry(one), one.change.instance)),
  ];
  const groups: { readonly item: ChangeItem; readonly instanceIds: string[] }[] = [];
  const byChange = new Map<string, number>();
  const byInstance = new Map<string, number>();
  for (const item of items) {
    const { subject, atMs, variant, what, details } = item;
    const { namespace, service_name: service } = subject;
    const id = 'instance_id' in subject ? subject.instance_id : '';
    const change = JSON.stringify([namespace, service, what, variant, details]);
    let at = byChange.get(change) ?? -1;
    // The changes of one instance keep their order.
    const isInOrder = at > (byInstance.get(`${namespace}/${id}`) ?? -1);
    const group = groups[at];
    if (group && isInOrder && group.item.atMs - atMs <= MERGE_MS) group.instanceIds.push(id);
    else at = groups.push({ item, instanceIds: [id] }) - 1;
    byChange.set(change, at);
    byInstance.set(`${namespace}/${id}`, at);
  }
  return groups.map(({ item, instanceIds }) => Object.assign(item, { instanceIds }));
}

/** The items whose names, summary or details contain every word of `text`. */
export function findChanges(items: readonly ChangeItem[], text: string): readonly ChangeItem[] {
  const words = wordsOf(text);
  return items.filter(({ subject, what, details }) => {
    const id = 'instance_id' in subject ? subject.instance_id : '';
    const all = [subject.service_name, id, what, ...details].join('\n').toLowerCase();
    return words.every((word) => all.includes(word));
  });
}
