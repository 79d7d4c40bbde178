// The one way to run an action: preview it, apply it only if the preview still holds on
// confirmation, show progress, and keep the outcome.
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { ApiError } from '../api-client/request.ts';
import type { Session } from '../api-client/session.ts';
import { type Action, isSamePreview, type Outcome, type Preview } from '../changes/preview.ts';
import { overrideOf } from '../changes/write.ts';

interface ActionState {
  readonly shown?: Preview | undefined;
  readonly problem?: string;
  /** Set from the confirmation until the outcome. */
  readonly progress?: string;
  /** What Force would override in a rejection that the preview has not predicted. */
  readonly override?: string | undefined;
  readonly outcome?: Outcome;
}

export interface ActionRun extends ActionState {
  readonly reload: () => void;
  readonly confirm: (reason: string, force: boolean) => Promise<void>;
}

const OUTDATED = 'The effect has changed, so nothing was applied. Review it, and confirm again.';
const UNREVIEWED = 'Nothing was applied yet. Review the effect, and confirm again.';

/** Only for the console's own messages. That of a node may start with a name, as of a token. */
const capitalize = (text: string): string =>
  text.replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase());

const previewProblem = (error: Error): string =>
  error instanceof ApiError ? `No preview: ${error.message}` : capitalize(error.message);

/** A change of `input`, which identifies the values of the dialog's fields, loads a new preview. */
export function useAction(session: Session, action: Action, input: string | undefined): ActionRun {
  const [last, setLast] = useState<ActionState & { readonly input: string | undefined }>({ input });
  const state: ActionState = last.input === input ? last : {};
  const latest = useRef(0);
  /** Returns a setter that has no effect once a later step has begun. */
  const begin = (): ((next: ActionState) => void) => {
    const step = ++latest.current;
    return (next) => step === latest.current && setLast({ ...next, input });
  };
  const reload = (): void => {
    const update = begin();
    update({});
    action.preview().then(
      (shown) => update({ shown }),
      (error: Error) => update({ problem: previewProblem(error) }),
    );
  };
  // A deferred effect could run after a confirmation, and hide its outcome.
  useLayoutEffect(reload, [input]);
  const confirm = async (reason: string, force: boolean): Promise<void> => {
    const update = begin();
    const { shown, override } = state;
    const onProgress = (progress: string): void => update({ shown, override, progress });
    onProgress('Checking that the preview still holds.');
    let hasBegun = false;
    try {
      const current = await action.preview();
      const problem = objectionTo(shown, current);
      if (problem !== undefined || current.apply === undefined)
        return update({ shown: current, problem: problem ?? 'There is nothing to change.' });
      hasBegun = true;
      onProgress('Applying the change.');
      update({ outcome: await current.apply({ reason, force, onProgress }) });
    } catch (error) {
      const { message } = error as Error;
      if (hasBegun && !(error instanceof ApiError)) {
        update({
          outcome: {
            kind: 'unknown',
            text: `${capitalize(message)}. Retry shows the current state.`,
          },
        });
      } else {
        const current = await action.preview().catch(() => shown);
        const problem = `Nothing was applied: ${message}`;
        update({ shown: current, override: overrideOf(error), problem });
      }
    }
    session.poll();
  };
  return { ...state, reload, confirm };
}

/**
 * `shown` is undefined if the user has confirmed typed values before their preview arrived. That
 * counts only for a preview without a warning.
 */
function objectionTo(shown: Preview | undefined, current: Preview): string | undefined {
  if (shown !== undefined) return isSamePreview(shown, current) ? undefined : OUTDATED;
  return current.warnings?.length || current.overrides?.length ? UNREVIEWED : undefined;
}
