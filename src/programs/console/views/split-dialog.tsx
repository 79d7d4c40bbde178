// The dialog that changes a split: a percentage for each subset, and for each other running version.
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { selectorText } from '../../../shared/model/routing/rule-text.ts';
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
  if (!/^\s*0*(?:100|\d\d?)%?\s*$/.test(percent))
    throw new Error(`${label}: use a whole percentage, 0 to 100`);
  return [{ selector, percent: Number.parseInt(percent, 10) }];
}

function splitOf(rows: readonly Row[]): readonly Subset[] {
  const split = rows.flatMap(subsetOf);
  const total = split.reduce((sum, { percent }) => sum + percent, 0);
  if (total > 100) throw new Error(`The shares add up to ${total}%: use at most 100%`);
  return split;
}

interface SplitDialogProps extends DialogProps {
  readonly service: Service;
}

export function SplitDialog({ service, ...dialog }: SplitDialogProps): VNode {
  const { session } = dialog;
  const stored = useRef<Definition | undefined>(undefined);
  const firstField = useRef<HTMLInputElement>(null);
  const [rows, setRows] = useState<readonly Row[] | undefined>(undefined);
  useEffect(() => firstField.current?.focus(), [rows === undefined]);
  const preview = async (): Promise<Preview> => {
    if (rows !== undefined) return previewSplit(session, service, stored.current, splitOf(rows));
    // The first preview loads the fields, so that the dialog reports and retries a failed read.
    stored.current = await readDefinition(session, service);
    setRows(rowsOf(service, stored.current));
    return { effect: [], apply: undefined };
  };
  const set = (at: number, percent: string): void =>
    setRows((all) => all?.map((row, index) => (index === at ? { ...row, percent } : row)));
  return (
    <ConfirmDialog
      {...dialog}
      action={{ name: 'Change split', preview }}
      input={rows && JSON.stringify(rows)}
    >
      {rows?.map(({ label, percent }, at) => (
        <div key={label} class="share">
          <label>
            <span>{label}</span>
            <input
              ref={at === 0 ? firstField : null}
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
