// A dialog that previews a change, and makes it only if the preview still holds on confirmation.
import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { isForceable } from '../../../shared/model/protocol/error-catalogue.ts';
import { ApiError } from '../api-client/request.ts';
import { isSamePreview, type Preview } from '../changes/preview.ts';

export interface DialogProps {
  /** The label of the button. */
  readonly name: string;
  readonly subject: string;
  /** Called with the message to show on success, or with '' if the dialog is cancelled. */
  readonly onEnd: (result: string) => void;
}

interface ConfirmDialogProps extends DialogProps {
  readonly preview: () => Promise<Preview>;
  /** Identifies the values of the fields in `children`. A change loads another preview. */
  readonly input?: string;
  readonly children?: ComponentChildren;
  readonly hasReason?: boolean;
  readonly isDestructive?: boolean;
}

interface State {
  readonly input: string | undefined;
  readonly shown?: Preview | undefined;
  readonly problem?: string;
  readonly isBusy?: boolean;
  /** The registry has rejected the change, because a service is protected. */
  readonly wasGuarded?: boolean | undefined;
}

const OUTDATED = 'The effect has changed, so nothing was applied. Review it, and confirm again.';

function usePreview({
  preview,
  input,
  onEnd,
}: ConfirmDialogProps): readonly [State, (form: FormData) => Promise<void>] {
  const [last, update] = useState<State>({ input });
  const state = last.input === input ? last : { input };
  useEffect(() => {
    let isActive = true;
    preview().then(
      (shown) => isActive && update({ input, shown }),
      (error: Error) => isActive && update({ input, problem: error.message }),
    );
    return () => {
      isActive = false;
    };
  }, [input]);
  const submit = async (form: FormData): Promise<void> => {
    const { shown, wasGuarded } = state;
    if (shown === undefined) return;
    update({ input, shown, wasGuarded, isBusy: true });
    try {
      const current = await preview();
      if (current.apply === undefined || !isSamePreview(shown, current))
        return update({ input, shown: current, problem: OUTDATED });
      onEnd(await current.apply(((form.get('reason') ?? '') as string).trim(), form.has('force')));
    } catch (error) {
      const isGuarded = error instanceof ApiError && isForceable(error.condition);
      // A change of several instances may have been applied in part.
      const current = await preview().catch(() => shown);
      update({ input, shown: current, wasGuarded: isGuarded, problem: (error as Error).message });
    }
  };
  return [state, submit];
}

export function ConfirmDialog(props: ConfirmDialogProps): VNode {
  const { name, subject, children, hasReason, isDestructive, onEnd } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const [{ shown, problem, isBusy = false, wasGuarded }, submit] = usePreview(props);
  useEffect(() => dialog.current?.showModal(), []);
  const needsForce = shown?.needsForce || wasGuarded;
  return (
    <dialog
      ref={dialog}
      aria-labelledby="dialog-title"
      onClose={() => onEnd('')}
      onCancel={(event) => isBusy && event.preventDefault()}
    >
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void submit(new FormData(event.currentTarget));
        }}
      >
        <h2 id="dialog-title">{`${name}: ${subject}`}</h2>
        {children && <fieldset disabled={isBusy}>{children}</fieldset>}
        {shown === undefined ? !problem && <p class="muted">Loading</p> : <Effect {...shown} />}
        {hasReason && (
          <label>
            Reason (recorded in the history)
            <input name="reason" maxLength={512} autocomplete="off" />
          </label>
        )}
        {needsForce && (
          <label class="force" key={shown?.warnings?.join()}>
            <input type="checkbox" name="force" required />
            Force: leave a protected service without traffic, or give traffic to a version at 0%
          </label>
        )}
        <p class="unhealthy" role="alert">
          {problem}
        </p>
        <div class="choice">
          <button type="button" disabled={isBusy} onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button
            type="submit"
            class={isDestructive || needsForce ? 'danger' : 'main'}
            disabled={isBusy || shown?.apply === undefined}
          >
            {isBusy ? 'Applying' : name}
          </button>
        </div>
      </form>
    </dialog>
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
    {warnings.map((warning) => (
      <p key={warning} class="warning">
        Warning: {warning}.
      </p>
    ))}
  </>
);
