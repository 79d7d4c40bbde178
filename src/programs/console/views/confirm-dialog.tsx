// The dialog of every action. It shows the preview, then the progress, then the outcome.
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import type { Action, Outcome, Preview } from '../changes/preview.ts';
import { type ActionRun, useAction } from './use-action.ts';

export type Dialog = (props: DialogProps) => VNode;

export interface DialogProps {
  readonly session: Session;
  readonly subject: string;
  readonly onClose: () => void;
  /** Continues with another dialog, or restarts this one. */
  readonly onNext: (dialog?: Dialog) => void;
}

interface ConfirmDialogProps extends DialogProps {
  readonly action: Action;
  /** Identifies the values of the fields in `children`. A change loads another preview. */
  readonly input?: string | undefined;
  readonly children?: ComponentChildren;
}

export const dialogOf =
  (action: Action): Dialog =>
  (props) => <ConfirmDialog {...props} action={action} />;

export function ConfirmDialog(props: ConfirmDialogProps): VNode {
  const { session, action, subject, input, onClose, onNext } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const run = useAction(session, action, input);
  const isBusy = run.progress !== undefined;
  useLayoutEffect(() => dialog.current?.showModal(), []);
  return (
    <dialog
      ref={dialog}
      aria-labelledby="dialog-title"
      onCancel={(event) => isBusy && event.preventDefault()}
      // A second Escape closes a dialog in spite of preventDefault.
      onClose={() => (isBusy ? dialog.current?.showModal() : onClose())}
    >
      <h2 id="dialog-title">{`${action.name}: ${subject}`}</h2>
      {run.outcome === undefined ? (
        <Form {...props} run={run} />
      ) : (
        <Result outcome={run.outcome} onClose={onClose} onNext={onNext} />
      )}
    </dialog>
  );
}

function Form(props: ConfirmDialogProps & { readonly run: ActionRun }): VNode {
  const { action, input, children, onClose, run } = props;
  const { shown, problem, progress, override } = run;
  const isBusy = progress !== undefined;
  const overrides = shown?.overrides?.length ? shown.overrides : override ? [override] : [];
  // Typed values can be confirmed before their preview arrives.
  const canConfirm = shown === undefined ? input !== undefined : shown.apply !== undefined;
  const canRetry = !canConfirm && shown === undefined && problem !== undefined;
  const submitter = useRef<HTMLButtonElement>(null);
  const submit = (form: FormData): void => {
    if (isBusy) return;
    if (canRetry) return run.reload();
    if (!canConfirm) return;
    // The fields are disabled meanwhile, and would lose the focus.
    submitter.current?.focus();
    void run.confirm(((form.get('reason') ?? '') as string).trim(), form.has('force'));
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        submit(new FormData(event.currentTarget));
      }}
    >
      <fieldset disabled={isBusy}>
        {children}
        {shown ? <Effect {...shown} /> : !problem && !isBusy && <p class="muted">Loading</p>}
        {action.hasReason && (
          <label>
            Reason (recorded in the history)
            <input name="reason" maxLength={512} autocomplete="off" />
          </label>
        )}
        {overrides.length > 0 && (
          <label class="force" key={[...overrides, ...(shown?.warnings ?? [])].join()}>
            <input type="checkbox" name="force" required />
            {`Force: ${overrides.join(', and ')}`}
          </label>
        )}
      </fieldset>
      <p role="status">{progress}</p>
      <p class="unhealthy" role="alert">
        {problem}
      </p>
      <div class="choice">
        <button type="button" disabled={isBusy} onClick={onClose}>
          Cancel
        </button>
        <button
          ref={submitter}
          type="submit"
          class={action.isDestructive || overrides.length > 0 ? 'danger' : 'main'}
          aria-disabled={isBusy || !(canConfirm || canRetry)}
        >
          {canRetry ? 'Retry' : action.name}
        </button>
      </div>
    </form>
  );
}

const HEADLINES: Readonly<Record<Outcome['kind'], readonly [text: string, style: string]>> = {
  done: ['Done', 'healthy'],
  incomplete: ['Not complete', 'warning'],
  unknown: ['Outcome unknown', 'warning'],
};

function Result({
  outcome: { kind, text, warnings = [], undo },
  onClose,
  onNext,
}: Pick<DialogProps, 'onClose' | 'onNext'> & { readonly outcome: Outcome }): VNode {
  const result = useRef<HTMLDivElement>(null);
  // No button gets the focus, so that a repeated Enter cannot dismiss an unread outcome.
  useLayoutEffect(() => result.current?.focus(), []);
  const [headline, style] = HEADLINES[kind];
  return (
    <div class="outcome" ref={result} tabIndex={-1}>
      <p role="alert">
        <b class={style}>{headline}.</b> {text}
      </p>
      <Warnings warnings={warnings} />
      <div class="choice">
        <button type="button" onClick={onClose}>
          Close
        </button>
        {undo && (
          <button type="button" onClick={() => onNext(dialogOf(undo))}>
            {`Undo: ${undo.name}`}
          </button>
        )}
        {kind !== 'done' && (
          <button type="button" class="main" onClick={() => onNext()}>
            Retry
          </button>
        )}
      </div>
    </div>
  );
}

const Effect = ({ effect, rows = [], warnings = [] }: Preview): VNode => (
  <>
    {effect.map((sentence) => (
      <p key={sentence}>{sentence}</p>
    ))}
    {rows.length > 0 && (
      <ul class="affected" tabIndex={0}>
        {rows.map(([name, detail]) => (
          <li key={name}>
            {name} <b>{detail}</b>
          </li>
        ))}
      </ul>
    )}
    <Warnings warnings={warnings} />
  </>
);

const Warnings = ({ warnings }: { readonly warnings: readonly string[] }): VNode => (
  <>
    {warnings.map((warning) => (
      <p key={warning} class="warning">
        Warning: {warning}.
      </p>
    ))}
  </>
);
