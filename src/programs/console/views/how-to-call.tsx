// How to call a service: its DNS name, virtual address, SDK expression and xDS target.
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Session } from '../api-client/session.ts';
import { callTargets, hostNameWarning, type ServiceSummary } from '../model/call-targets.ts';
import type { Service } from '../model/catalogue.ts';
import { LoadError } from './states.tsx';
import { useLoad, useResponse } from './use-response.ts';

interface HowToCallProps {
  readonly session: Session;
  readonly service: Service;
}

/** A service may get its virtual address after it appears, or never, so few lookups are made. */
const MAX_LOOKUPS = 3;

export function HowToCall({ session, service }: HowToCallProps): VNode {
  // The API index at / has the node's DNS zone.
  const index = useResponse<{ readonly dns_zone: string }>(session, '../?index', '');
  const [lookups, setLookups] = useState(0);
  const lookUp = (): Promise<ServiceSummary | undefined> => findSummary(session, service);
  const { value: summary, problem } = useLoad(session, service.key, lookUp, lookups);
  useEffect(() => {
    if (!summary?.virtual_address && lookups < MAX_LOOKUPS) setLookups(lookups + 1);
  }, [session.pollCount]);
  const targets = callTargets(service.namespace, service.name, index.value?.dns_zone, summary);
  const entries = [...service.entries.values()].filter(({ gone }) => gone === undefined);
  const warning = hostNameWarning(entries.map(({ instance }) => instance.host));
  return (
    <section aria-label="How to call this service">
      <dl class="targets">
        {targets.map(([label, target]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>
              <code>{target}</code>
            </dd>
          </div>
        ))}
      </dl>
      <LoadError what="the addresses" problem={index.problem ?? problem} />
      {warning && <p role="note">{warning}</p>}
    </section>
  );
}

interface ServicePage {
  readonly services: readonly ServiceSummary[];
  readonly next_page_token: string;
}

async function findSummary(
  session: Session,
  { namespace, name }: Service,
): Promise<ServiceSummary | undefined> {
  let token = '';
  do {
    const query = new URLSearchParams({
      namespace,
      consistency: 'stale',
      page_size: '1000',
      page_token: token,
    });
    const page = await session.get<ServicePage>(`services?${query}`);
    const found = page.services.find(({ service_name }) => service_name === name);
    if (found !== undefined) return found;
    token = page.next_page_token;
  } while (token !== '');
  return undefined;
}
