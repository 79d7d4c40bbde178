// Action buttons for an instance, each with a confirmation dialog. Only actions that the token
// permits are shown.
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import { type Action, actionsFor } from '../model/actions.ts';
import type { Instance } from '../model/messages.ts';
import { can } from '../model/permissions.ts';
import { pluralize } from '../model/format.ts';

interface ActionsProps {
  readonly session: Session;
  readonly instance: Instance;
}

export function Actions({ session, instance }: ActionsProps): VNode | undefined {
  const [selected, select] = useState<Action | undefined>(undefined);
  const [outcome, setOutcome] = useState('');
  const { namespace, service_name: service } = instance;
  const all = actionsFor(instance, session.catalogue.service(namespace, service));
  const allowed = all.filter(({ permission }) =>
    can(session.accessRules, permission, namespace, service),
  );
  if (allowed.length === 0) return undefined;
  return (
    <div class="actions">
      {allowed.map((action) => (
        <button key={action.name} type="button" onClick={() => select(action)}>
          {action.name}
        </button>
      ))}
      <span role="status">{outcome}</span>
      {selected === undefined ? undefined : (
        <ConfirmDialog
          session={session}
          action={selected}
          id={instance.instance_id}
          onEnd={(result) => {
            select(undefined);
            setOutcome(result);
          }}
        />
      )}
    </div>
  );
}

interface ConfirmDialogProps {
  readonly session: Session;
  readonly action: Action;
  readonly id: string;
  /** Called with the message to show on success, or with '' if the dialog is cancelled. */
  readonly onEnd: (result: string) => void;
}

function ConfirmDialog({ session, action, id, onEnd }: ConfirmDialogProps): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const reason = useRef<HTMLInputElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState('');
  useEffect(() => dialog.current?.showModal(), []);
  const submit = async (): Promise<void> => {
    setBusy(true);
    setProblem('');
    try {
      const [path, options] = action.request(reason.current?.value.trim() ?? '');
      const response = await session.write<{ readonly watchers_pending?: number }>(path, options);
      const pending = response.watchers_pending ?? 0;
      onEnd(
        pending === 0
          ? 'Done.'
          : `Done, but ${pluralize(pending, 'client')} may still use the instance: keep it running for a while.`,
      );
    } catch (error) {
      setProblem(error instanceof Error ? error.message : String(error));
      setBusy(false);
    }
  };
  return (
    <dialog ref={dialog} aria-labelledby="dialog-title" onClose={() => onEnd('')}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void submit();
        }}
      >
        <h2 id="dialog-title">{`${action.name}: ${id}`}</h2>
        {action.effect.map((sentence) => (
          <p key={sentence}>{sentence}</p>
        ))}
        <label>
          Reason (recorded in the history)
          <input ref={reason} maxLength={512} autocomplete="off" />
        </label>
        <p class="unhealthy" role="alert">
          {problem}
        </p>
        <div class="choice">
          <button type="button" onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button type="submit" class={action.isDestructive ? 'danger' : 'main'} disabled={isBusy}>
            {isBusy ? 'Draining' : action.name}
          </button>
        </div>
      </form>
    </dialog>
  );
}
