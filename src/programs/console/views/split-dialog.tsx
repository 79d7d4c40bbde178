// The dialog that changes a split: a percentage for each subset, and for each other running version.
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { selectorText } from '../../../shared/model/routing/rule-text.ts';
import type { Session } from '../api-client/session.ts';
import type { Preview } from '../changes/preview.ts';
import { previewSplit, readDefinition, type Subset } from '../changes/service.ts';
import type { Service } from '../model/catalogue.ts';
import type { Definition } from '../model/messages.ts';
import { countBy } from './badges.tsx';
import { ConfirmDialog, type DialogProps } from './confirm-dialog.tsx';

interface Row extends Pick<Subset, 'selector'> {
  readonly label: string;
  /** As typed. '' leaves the row out of the split. */
  readonly percent: string;
}

function rowsOf(service: Service, stored: Definition | undefined): readonly Row[] {
  const subsets = (stored?.split ?? []).map(({ selector, percent }) => ({
    selector,
    label: selectorText(selector),
    percent: String(percent),
  }));
  const versions = countBy(service, ({ version }) => [version])
    .map(([version]) => ({ selector: { version }, label: `version ${version}`, percent: '' }))
    .filter(({ label }) => !subsets.some((one) => one.label === label));
  return [...subsets, ...versions];
}

function subsetOf({ selector, label, percent }: Row): readonly Subset[] {
  if (percent.trim() === '') return [];
  if (!/^\s*\d+%?\s*$/.test(percent)) throw new Error(`${label}: use a whole percentage, 0 to 100`);
  return [{ selector, percent: Number.parseInt(percent, 10) }];
}

interface SplitDialogProps extends DialogProps {
  readonly session: Session;
  readonly service: Service;
}

export function SplitDialog({ session, service, ...dialog }: SplitDialogProps): VNode {
  const [stored] = useState(() => readDefinition(session, service));
  const [rows, setRows] = useState<readonly Row[] | undefined>(undefined);
  // The preview reports a failed read.
  useEffect(
    () =>
      void stored.then(
        (found) => setRows(rowsOf(service, found)),
        () => undefined,
      ),
    [],
  );
  const preview = async (): Promise<Preview> => {
    const found = await stored;
    return previewSplit(session, service, found, rows?.flatMap(subsetOf) ?? found?.split ?? []);
  };
  const set = (at: number, percent: string): void =>
    setRows((all) => all?.map((row, index) => (index === at ? { ...row, percent } : row)));
  return (
    <ConfirmDialog {...dialog} preview={preview} input={JSON.stringify(rows)}>
      {rows?.map(({ label, percent }, at) => (
        <div key={label} class="share">
          <label>
            <span>{label}</span>
            <input
              inputMode="numeric"
              placeholder="rest"
              value={percent}
              onInput={(event) => set(at, event.currentTarget.value)}
            />
            %
          </label>
          <button type="button" aria-label={`Set to 0: ${label}`} onClick={() => set(at, '0')}>
            Set to 0
          </button>
        </div>
      ))}
      <p class="muted">
        To roll back a canary, set it to 0. Blank rows share the rest. Clear all rows to remove the
        split.
      </p>
    </ConfirmDialog>
  );
}
