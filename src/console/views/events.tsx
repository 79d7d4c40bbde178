// A list of changes from the watch stream or the journal (audit log), newest first.
import type { VNode } from 'preact';
import type { CatalogueEvent } from '../model/catalogue.ts';
import { type DisplayStatus, displayStatus, LABELS } from '../model/display-status.ts';
import type { HistoryEntry, Instance } from '../model/messages.ts';
import { Link, toInstance, toService } from './link.tsx';
import { Badge, Timestamp, reasonLabel } from './badges.tsx';

export interface ChangeItem {
  readonly key: string;
  readonly atMs: number;
  readonly instance: Instance;
  readonly variant: DisplayStatus | 'gone';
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
  const [was, is] = [before && stateOf(before), stateOf(instance)];
  const isNew = instance.generation === instance.revision;
  const changed = was === undefined || was === is ? `changed, ${is}` : `${was} → ${is}`;
  return {
    key: `event ${id}`,
    atMs,
    instance,
    variant: isGone ? 'gone' : displayStatus(instance),
    what: isGone ? 'gone' : isNew ? `registered, ${is}` : changed,
    details: nonEmpty(reasonLabel(reason), actor && `by ${actor}`),
  };
}

export function itemOfEntry(entry: HistoryEntry): ChangeItem {
  const { revision, at_ms, actor, from, reason, change, what } = entry;
  const { instance, kind } = change;
  return {
    key: `${revision} ${instance.namespace} ${instance.instance_id}`,
    atMs: Number(at_ms),
    instance,
    variant: kind === 'remove' ? 'gone' : displayStatus(instance),
    what: what ?? (kind === 'remove' ? 'gone' : stateOf(instance)),
    details: nonEmpty(reasonLabel(reason), actor && `by ${actor}`, from && `from ${from}`),
  };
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
      {items.map(({ key, atMs, instance, variant, what, details }) => (
        <li key={key}>
          <Timestamp ms={atMs} />
          {hideName ? undefined : <InstanceLink instance={instance} />}
          <Badge variant={variant}>{what}</Badge>
          <span class="muted">
            {details.map((part, at) => [at === 0 ? '' : ', ', <span key={part}>{part}</span>])}
          </span>
        </li>
      ))}
    </ol>
  );
}

const InstanceLink = ({ instance }: { readonly instance: Instance }): VNode => (
  <span class="subject">
    <Link to={toInstance(instance)}>{instance.instance_id}</Link>
    <span class="muted">
      {' of '}
      <Link to={toService(instance.namespace, instance.service_name)}>{instance.service_name}</Link>
    </span>
  </span>
);
