// Keeps an action's dialog outside the views, so that its outcome stays visible when the instance
// disappears or the route changes.
import { type ComponentChildren, createContext, Fragment, type VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import type { Dialog } from './confirm-dialog.tsx';

interface Opened {
  readonly session: Session;
  readonly subject: string;
  readonly dialog: Dialog;
}

export const OpenDialog = createContext<(opened: Opened) => void>(() => undefined);

/** The browser returns the focus to the action's button only if that still exists. */
function restoreFocus(opener: Element | null): void {
  const target = opener?.isConnected
    ? opener
    : (document.querySelector('main .actions button') ?? document.querySelector('main h1'));
  if (!(target instanceof HTMLElement)) return;
  if (target.tabIndex < 0) target.tabIndex = -1;
  target.focus();
}

export function DialogHost({ children }: { readonly children: ComponentChildren }): VNode {
  // A new key restarts a dialog from its preview.
  const [shown, show] = useState<(Opened & { readonly key: number }) | undefined>(undefined);
  const opener = useRef<Element | null>(null);
  const [open] = useState(() => (opened: Opened): void => {
    opener.current = document.activeElement;
    show({ ...opened, key: 0 });
  });
  useEffect(() => {
    if (shown === undefined && opener.current !== null) restoreFocus(opener.current);
  }, [shown]);
  return (
    <OpenDialog.Provider value={open}>
      {children}
      {shown && (
        <Fragment key={shown.key}>
          {shown.dialog({
            session: shown.session,
            subject: shown.subject,
            onClose: () => show(undefined),
            onNext: (dialog = shown.dialog) => show({ ...shown, dialog, key: shown.key + 1 }),
          })}
        </Fragment>
      )}
    </OpenDialog.Provider>
  );
}
