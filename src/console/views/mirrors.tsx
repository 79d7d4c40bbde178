// The active mirrors, from the metadata of their leases (lib/mirror-status.ts).
import type { VNode } from 'preact';
import type { Session } from '../api-client/session.ts';
import { formatDuration } from '../model/format.ts';
import type { Instance } from '../model/messages.ts';

const LEASE_ID = /^mirror:([^@]+)$/;
const HEADINGS = ['Mirror', 'State', 'Records', 'Skipped', 'Lag', 'Source', 'Problem'];

export function Mirrors({ session }: { readonly session: Session }): VNode | undefined {
  const { catalogue } = session;
  const service = catalogue.service('default', 'rollcall-mirror');
  const leases = (service === undefined ? [] : catalogue.entries(service)).filter(({ instance }) =>
    LEASE_ID.test(instance.instance_id),
  );
  if (leases.length === 0) return undefined;
  return (
    <section>
      <h2>Mirrors</h2>
      <div class="wide" role="region" aria-label="Mirrors" tabIndex={0}>
        <table class="plain">
          <thead>
            <tr>
              {HEADINGS.map((heading) => (
                <th key={heading} scope="col">
                  {heading}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {leases.map(({ key, instance, gone }) => (
              <tr key={key}>
                <th scope="row">{LEASE_ID.exec(instance.instance_id)?.[1]}</th>
                {gone !== undefined ||
                (instance.status === 'unhealthy' && !instance.maintenance) ? (
                  <td colSpan={HEADINGS.length - 1} class="unhealthy">
                    not running
                  </td>
                ) : (
                  <Status lease={instance} />
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function Status({ lease }: { readonly lease: Instance }): VNode {
  const { state, records, skipped, lag_ms: published, source, problem } = lease.metadata;
  // The lag of a mirror that is not synced has grown since it was published.
  const ageMs = state === 'synced' ? 0 : Math.max(0, Date.now() - Number(lease.registered_at_ms));
  const lagMs = Number(published ?? 0) + ageMs;
  return (
    <>
      <td class={state === 'synced' || state === 'syncing' ? '' : 'unhealthy'}>{state}</td>
      <td>{records}</td>
      <td>{skipped}</td>
      <td>{lagMs < 2000 ? `${lagMs} ms` : formatDuration(lagMs)}</td>
      <td>{source}</td>
      <td>{problem}</td>
    </>
  );
}
