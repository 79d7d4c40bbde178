// A list of changes, newest first.
import type { VNode } from 'preact';
import type { ChangeItem } from '../model/changes.ts';
import { Link, Namespace, toInstance, toService } from './link.tsx';
import { Badge, Timestamp } from './badges.tsx';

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
      {items.map(({ key, atMs, subject, variant, what, details, instanceIds }) => (
        <li key={key}>
          <Timestamp ms={atMs} />
          {hideName ? undefined : <SubjectLink subject={subject} ids={instanceIds} />}
          {variant === undefined ? <div>{what}</div> : <Badge variant={variant}>{what}</Badge>}
          <span class="muted">
            {details.map((part, at) => [at === 0 ? '' : ', ', <span key={part}>{part}</span>])}
          </span>
        </li>
      ))}
    </ol>
  );
}

interface SubjectProps extends Pick<ChangeItem, 'subject'> {
  readonly ids: ChangeItem['instanceIds'];
}

function SubjectLink({ subject, ids }: SubjectProps): VNode {
  const { namespace, service_name: name } = subject;
  const service = (
    <>
      <Link to={toService(namespace, name)}>{name}</Link>
      <Namespace name={namespace} />
    </>
  );
  if (!('instance_id' in subject)) return <span class="subject">{service}</span>;
  if (ids !== undefined && ids.length > 1) {
    return (
      <span class="subject" title={ids.join('\n')}>
        {service}
        <span class="muted">, {ids.length} instances</span>
      </span>
    );
  }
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
