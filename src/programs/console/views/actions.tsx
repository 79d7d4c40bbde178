// Action buttons for an instance, a service or a host, each with a confirmation dialog. Only actions
// that the token permits are shown.
import type { VNode } from 'preact';
import { useContext } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import { drainHost, returnHost } from '../changes/host.ts';
import { actionsFor } from '../changes/instance.ts';
import type { Action } from '../changes/preview.ts';
import { retire } from '../changes/service.ts';
import type { Service } from '../model/catalogue.ts';
import { isEmptyService } from '../model/group.ts';
import type { Instance } from '../model/messages.ts';
import { can, canOperateAny, seesEverything } from '../model/permissions.ts';
import { countBy } from './badges.tsx';
import { type Dialog, dialogOf } from './confirm-dialog.tsx';
import { OpenDialog } from './dialog-host.tsx';
import { SplitDialog } from './split-dialog.tsx';

type Button = readonly [name: string, dialog: Dialog];

interface ActionsProps {
  readonly session: Session;
  readonly subject: string;
  readonly actions: readonly Button[];
}

export function Actions({ session, subject, actions }: ActionsProps): VNode | undefined {
  const open = useContext(OpenDialog);
  if (actions.length === 0) return undefined;
  return (
    <div class="actions">
      {actions.map(([name, dialog]) => (
        <button key={name} type="button" onClick={() => open({ session, subject, dialog })}>
          {name}
        </button>
      ))}
    </div>
  );
}

const buttonOf = (action: Action): Button => [action.name, dialogOf(action)];

export const instanceActions = (session: Session, instance: Instance): readonly Button[] =>
  actionsFor(session, instance).map(buttonOf);

export function serviceActions(
  session: Session,
  service: Service | undefined,
  hasSplit: boolean,
): readonly Button[] {
  if (!service || !can(session.accessRules, 'operate', service.namespace, service.name)) return [];
  const split: Button = ['Change split', (props) => <SplitDialog {...props} service={service} />];
  const canSplit = hasSplit || countBy(service, ({ version }) => [version]).length > 0;
  return [
    ...(canSplit ? [split] : []),
    ...(isEmptyService(service) ? [buttonOf(retire(session, service))] : []),
  ];
}

/** A host can be returned while it has no instances, as after a reboot. */
export const hostActions = (session: Session, host: string): readonly Button[] =>
  session.catalogue.isLoaded &&
  canOperateAny(session.accessRules) &&
  seesEverything(session.accessRules)
    ? [drainHost(session, host), returnHost(session, host)].map(buttonOf)
    : [];
