// A list of changes from the watch stream or the journal (audit log), newest first.
import type { VNode } from 'preact';
import type { CatalogueEvent } from '../model/catalogue.ts';
import { type DisplayStatus, displayStatus, LABELS } from '../model/display-status.ts';
import type { DefinitionChange, History, HistoryEntry, Instance } from '../model/messages.ts';
import { Link, toInstance, toService } from './link.tsx';
import { Badge, Timestamp, reasonLabel } from './badges.tsx';

export interface ChangeItem {
  readonly key: string;
  readonly atMs: number;
  /** The changed instance, or the service whose definition changed. */
  readonly subject: Instance | DefinitionChange;
  /** Undefined for a change to a definition, which has no status. */
  readonly variant: DisplayStatus | 'gone' | undefined;
  /** A summary of the change, such as `starting → healthy`. */
  readonly what: string;
  /** The reason, actor and source address, where known. */
  readonly details: readonly string[];
}

const stateOf = (instance: Instance): string => LABELS[displayStatus(instance)];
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
  const [previous, current] = [before && stateOf(before), stateOf(instance)];
  const isNew = instance.generation === instance.revision;
  const changed =
    previous === undefined || previous === current
      ? `changed, ${current}`
      : `${previous} → ${current}`;
  return {
    key: `event ${id}`,
    atMs,
    subject: instance,
    variant: isGone ? 'gone' : displayStatus(instance),
    what: isGone ? 'gone' : isNew ? `registered, ${current}` : changed,
    details: nonEmpty(reasonLabel(reason), actor && `by ${actor}`),
  };
}

export function itemOfEntry(entry: HistoryEntry): ChangeItem {
  const { revision, at_ms, actor, from, reason, change, what } = entry;
  const { instance, kind } = change;
  return {
    key: `${revision} ${instance.namespace} ${instance.instance_id}`,
    atMs: Number(at_ms),
    subject: instance,
    variant: kind === 'remove' ? 'gone' : displayStatus(instance),
    what: what ?? (kind === 'remove' ? 'gone' : stateOf(instance)),
    details: nonEmpty(reasonLabel(reason), actor && `by ${actor}`, from && `from ${from}`),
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

interface ChangeListProps {
  readonly items: readonly ChangeItem[];
  /** Text shown for an empty list. */
  readonly emptyText: string;
  /** All items concern one instance, so its name is omitted. */
  readonly hideName?: boolean;
}

export function ChangeList({ items, emptyText, hideName = false }: ChangeListProps): VNode {
  if (items.length === 0) return <p class="muted">{emptyText}</p>;
  return (
    <ol class="events">
      {items.map(({ key, atMs, subject, variant, what, details }) => (
        <li key={key}>
          <Timestamp ms={atMs} />
          {hideName ? undefined : <SubjectLink subject={subject} />}
          {variant === undefined ? <div>{what}</div> : <Badge variant={variant}>{what}</Badge>}
          <span class="muted">
            {details.map((part, at) => [at === 0 ? '' : ', ', <span key={part}>{part}</span>])}
          </span>
        </li>
      ))}
    </ol>
  );
}

function SubjectLink({ subject }: Pick<ChangeItem, 'subject'>): VNode {
  const { namespace, service_name: name } = subject;
  const service = <Link to={toService(namespace, name)}>{name}</Link>;
  if (!('instance_id' in subject)) return <span class="subject">{service}</span>;
  return (
    <span class="subject">
      <Link to={toInstance(subject)}>{subject.instance_id}</Link>
      <span class="muted">
        {' of '}
        {service}
      </span>
    </span>
  );
}
