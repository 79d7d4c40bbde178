// The history view: all changes, filtered by namespace, service, instance, period and text.
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import type { HistoryRoute } from '../model/route.ts';
import { HistoryList } from './history.tsx';
import { replaceRoute } from './replace-route.ts';
import { Readable } from './states.tsx';
import { NamespacePicker, Search } from './toolbar.tsx';

const PERIODS = new Map([
  ['', 'Any time'],
  ['15m', 'Last 15 minutes'],
  ['1h', 'Last hour'],
  ['24h', 'Last 24 hours'],
  ['168h', 'Last 7 days'],
]);

interface HistoryViewProps {
  readonly session: Session;
  readonly route: HistoryRoute;
}

export function HistoryView({ session, route }: HistoryViewProps): VNode {
  const { namespace, since, text } = route;
  const [service, instance] = [route.service.trim().toLowerCase(), route.instance.trim()];
  const update = (fields: Partial<HistoryRoute>): void => replaceRoute({ ...route, ...fields });
  const scope = {
    namespace: namespace || '*',
    ...(service === '' ? {} : { service_name: service }),
    ...(instance === '' ? {} : { instance_id: instance }),
    ...(since === '' ? {} : { since }),
  };
  return (
    <section class="page">
      <h1>History</h1>
      <div class="toolbar">
        <NamespacePicker
          catalogue={session.catalogue}
          selected={namespace}
          onSelect={(next) => update({ namespace: next })}
        />
        <select
          aria-label="Period"
          value={since}
          onChange={({ currentTarget }) => update({ since: currentTarget.value })}
        >
          {[...new Set([...PERIODS.keys(), since])].map((period) => (
            <option key={period} value={period}>
              {PERIODS.get(period) ?? `Since ${period}`}
            </option>
          ))}
        </select>
        <NameInput
          label="Service name"
          value={route.service}
          onCommit={(next) => update({ service: next })}
        />
        <NameInput
          label="Instance id"
          value={route.instance}
          onCommit={(next) => update({ instance: next })}
        />
        <Search
          hint="changes, reasons, actors"
          text={text}
          onText={(next) => update({ text: next })}
        />
      </div>
      <Readable session={session} namespace={namespace} service={service}>
        <HistoryList session={session} scope={scope} text={text} />
      </Readable>
    </section>
  );
}

interface NameInputProps {
  readonly label: string;
  readonly value: string;
  readonly onCommit: (value: string) => void;
}

/** Commits on Enter or on losing the focus, because the API matches only complete names. */
function NameInput({ label, value, onCommit }: NameInputProps): VNode {
  const [draft, setDraft] = useState(value);
  useEffect(() => setDraft(value), [value]);
  return (
    <input
      type="text"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      autocomplete="off"
      value={draft}
      onInput={({ currentTarget }) => setDraft(currentTarget.value)}
      onChange={({ currentTarget }) => onCommit(currentTarget.value)}
    />
  );
}
