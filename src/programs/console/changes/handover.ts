// Observes the handover of a service with one active instance. A standby stays registered for a
// while after its process has died, so only the next holder of the lease shows the result.
import { successors } from '../../../shared/model/election/election.ts';
import { instanceAddress } from '../../../shared/net/address/address.ts';
import type { Session } from '../api-client/session.ts';
import type { Instance } from '../model/messages.ts';
import type { Outcome } from './preview.ts';
import { DRAIN_MS, readInstance } from './removal.ts';

const POLL_MS = 250;

export async function readStandbys(
  session: Session,
  { namespace, service_name: name }: Instance,
): Promise<readonly Instance[]> {
  const query = new URLSearchParams({ namespace, status: 'starting' });
  const { instances } = await session.get<{ readonly instances: readonly Instance[] }>(
    `services/${encodeURIComponent(name)}/instances?${query}`,
  );
  return successors(instances);
}

/** `standbys` are those from before the holder of `lease` was asked to resign. */
export async function awaitHandover(
  session: Session,
  lease: Instance,
  standbys: readonly Instance[],
): Promise<Outcome> {
  const untilMs = performance.now() + DRAIN_MS;
  while (performance.now() < untilMs) {
    const outcome = await checkHandover(session, lease, standbys).catch(() => undefined);
    if (outcome !== undefined) return outcome;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  const text = `${instanceAddress(lease)} was asked to resign, but no successor was seen within ${DRAIN_MS / 1000} s.`;
  return { kind: 'incomplete', text };
}

async function checkHandover(
  session: Session,
  lease: Instance,
  standbys: readonly Instance[],
): Promise<Outcome | undefined> {
  const next = await readInstance(session, lease);
  if (next?.status !== 'healthy' || next.generation === lease.generation) return undefined;
  const [former, current] = [instanceAddress(lease), instanceAddress(next)];
  // Workers on one host share an address. The former holder has then become a new standby.
  const isFormer = (one: Instance): boolean =>
    instanceAddress(one) === former &&
    standbys.every(({ instance_id: id }) => id !== one.instance_id);
  return former !== current || (await readStandbys(session, lease)).some(isFormer)
    ? { kind: 'done', text: `${former} has handed over to ${current}.` }
    : { kind: 'incomplete', text: `No standby took over: ${former} is active again.` };
}
