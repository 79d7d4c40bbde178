// Action buttons for an instance, a service or a host, each with a confirmation dialog. Only actions
// that the token permits are shown.
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import { previewDrain, previewReturn } from '../changes/host.ts';
import type { Preview } from '../changes/preview.ts';
import { previewRetirement } from '../changes/service.ts';
import { actionsFor, type InstanceAction } from '../model/actions.ts';
import type { Service } from '../model/catalogue.ts';
import { isEmptyService } from '../model/group.ts';
import type { Instance } from '../model/messages.ts';
import { can, canOperateAny } from '../model/permissions.ts';
import { pluralize } from '../model/format.ts';
import { countBy } from './badges.tsx';
import { ConfirmDialog, type DialogProps } from './confirm-dialog.tsx';
import { SplitDialog } from './split-dialog.tsx';
import { blockersText } from '../../../shared/model/callers/blockers-text.ts';

type Action = readonly [name: string, dialog: (props: DialogProps) => VNode];

interface ActionsProps {
  readonly session: Session;
  readonly subject: string;
  readonly actions: readonly Action[];
}

export function Actions({ session, subject, actions }: ActionsProps): VNode | undefined {
  const [selected, select] = useState<Action | undefined>(undefined);
  const [outcome, setOutcome] = useState('');
  const onEnd = (result: string): void => {
    select(undefined);
    setOutcome(result);
    session.poll();
  };
  if (actions.length === 0 && selected === undefined && outcome === '') return undefined;
  return (
    <div class="actions">
      {actions.map((action) => (
        <button key={action[0]} type="button" onClick={() => select(action)}>
          {action[0]}
        </button>
      ))}
      <span role="status">{outcome}</span>
      {selected?.[1]({ name: selected[0], subject, onEnd })}
    </div>
  );
}

const confirmed = (
  name: string,
  preview: () => Promise<Preview>,
  options: { readonly hasReason?: boolean; readonly isDestructive?: boolean },
): Action => [name, (props) => <ConfirmDialog {...props} {...options} preview={preview} />];

export function instanceActions(session: Session, instance: Instance): readonly Action[] {
  const { namespace, service_name: service } = instance;
  return actionsFor(instance, session.catalogue.service(namespace, service))
    .filter(({ permission }) => can(session.accessRules, permission, namespace, service))
    .map((action) =>
      confirmed(action.name, async () => instancePreview(session, action), {
        hasReason: true,
        isDestructive: action.isDestructive,
      }),
    );
}

const instancePreview = (session: Session, { effect, request }: InstanceAction): Preview => ({
  effect,
  async apply(reason, force) {
    const response = await session.write<{
      readonly watchers_pending?: number;
      readonly blockers?: readonly string[];
    }>(...request(reason, force));
    const pending = response.watchers_pending ?? 0;
    return pending === 0
      ? 'Done.'
      : `Done, but ${pluralize(pending, 'client')} may still use the instance: keep it running for a while${blockersText(response.blockers)}.`;
  },
});

export function serviceActions(
  session: Session,
  service: Service | undefined,
  hasSplit: boolean,
): readonly Action[] {
  if (!service || !can(session.accessRules, 'operate', service.namespace, service.name)) return [];
  const split: Action = [
    'Change split',
    (props) => <SplitDialog {...props} session={session} service={service} />,
  ];
  const retire = confirmed('Retire', () => previewRetirement(session, service), {
    isDestructive: true,
  });
  const canSplit = hasSplit || countBy(service, ({ version }) => [version]).length > 0;
  return [...(canSplit ? [split] : []), ...(isEmptyService(service) ? [retire] : [])];
}

/** A host can be returned while it has no instances, as after a reboot. */
export const hostActions = (session: Session, host: string): readonly Action[] =>
  session.catalogue.isLoaded && canOperateAny(session.accessRules)
    ? [
        confirmed('Drain host', () => previewDrain(session, host), { hasReason: true }),
        confirmed('Return host', () => previewReturn(session, host), { hasReason: true }),
      ]
    : [];
