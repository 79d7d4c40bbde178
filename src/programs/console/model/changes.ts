// Describes changes from the watch stream and from the journal (audit log), stating each fact once.
import { conditionLabel } from '../../../shared/model/condition.ts';
import type { CatalogueEvent } from './catalogue.ts';
import { type DisplayStatus, badgeVariant } from './display-status.ts';
import type { DefinitionChange, History, HistoryEntry, Instance } from './messages.ts';
import { wordsOf } from './search.ts';

export interface ChangeItem {
  readonly key: string;
  readonly atMs: number;
  /** The changed instance, or the service whose definition changed. */
  readonly subject: Instance | DefinitionChange;
  /** Undefined for a change to a definition, which has no status. */
  readonly variant: DisplayStatus | 'gone' | 'warning' | undefined;
  /** A summary of the change, such as `starting → healthy`. */
  readonly what: string;
  /** The reason, actor and source address, where known. */
  readonly details: readonly string[];
}

/** Labels for the registry's built-in reasons. User-supplied reasons are shown as they are. */
const REASONS = new Map([
  ['ttl_expired', 'missed heartbeats (ttl_expired)'],
  ['checks_failed', 'a check failed'],
  ['checks_passed', 'its checks passed'],
  ['silent', 'missed heartbeats'],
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

export function itemOfEntry(entry: HistoryEntry): ChangeItem {
  const { revision, at_ms, actor, from, reason, change, what } = entry;
  const { instance, kind } = change;
  const isSummarized = kind === 'put' && what !== undefined && SUMMARIZED_REASONS.has(reason);
  // In an entry without a condition, only the summary has the results of checks.
  const isWarning = badgeVariant(instance) === 'healthy' && /\bcheck \S+ warns\b/.test(what ?? '');
  return {
    key: `${revision} ${instance.namespace} ${instance.instance_id}`,
    atMs: Number(at_ms),
    subject: instance,
    variant: kind === 'remove' ? 'gone' : isWarning ? 'warning' : badgeVariant(instance),
    what: withoutEcho(what ?? (kind === 'remove' ? 'gone' : conditionLabel(instance))).replace(
      /now unhealthy$/,
      `now ${conditionLabel(instance)}`,
    ),
    details: nonEmpty(
      isSummarized ? '' : reasonLabel(reason),
      actorLabel(actor, from),
      from && `from ${from}`,
    ),
  };
}

/** Merges a page's changes to instances and to definitions, newest first. */
export function itemsOfHistory({
  entries,
  definition_changes = [],
}: History): readonly ChangeItem[] {
  const items = entries.map(itemOfEntry);
  for (const [index, change] of definition_changes.toReversed().entries()) {
    const { at_ms, actor, from, what } = change;
    items.splice(change.newer_entries, 0, {
      key: `definition ${index}`,
      atMs: Number(at_ms),
      subject: change,
      variant: undefined,
      what,
      details: nonEmpty(actor && `by ${actor}`, from && `from ${from}`),
    });
  }
  return items;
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
