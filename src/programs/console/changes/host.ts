// Previews, starts and ends the maintenance of a host. A browser cannot resolve names, so a host is
// one name or address, as with the CLI's --no-resolve.
import {
  type HistoryPage,
  hostReason,
  type InstanceState,
  type Location,
  namesOf,
  readOwnership,
  selectEnded,
} from '../../../shared/model/lifecycle/host-maintenance.ts';
import { isActiveLease, withoutHandovers } from '../../../shared/model/election/election.ts';
import { emptiedText } from '../../../shared/model/health/protection.ts';
import type { PreviewRemovalResponse__Output as Removal } from '../../../shared/schema/gen/rollcall/v1/PreviewRemovalResponse.ts';
import { ApiError } from '../api-client/request.ts';
import type { Session } from '../api-client/session.ts';
import { DRAIN_MS, TIMEOUT_MS } from '../model/actions.ts';
import { pluralize } from '../model/format.ts';
import type { Instance } from '../model/messages.ts';
import { can, seesEverything } from '../model/permissions.ts';
import type { Preview } from './preview.ts';
import { blockersText } from '../../../shared/model/callers/blockers-text.ts';

/** A browser opens six connections to a node, and the watch and the polls need theirs. */
const CONCURRENCY = 4;

const isOn = (host: string, location: Location): boolean =>
  namesOf(location).some((name) => name.toLowerCase() === host.toLowerCase());

const keyOf = ({ namespace, instance_id: id }: InstanceState): string => `${namespace}/${id}`;

/** Throws if the list may be incomplete, which would look like a drained host. */
function instancesOn(
  { catalogue, liveness, accessRules }: Session,
  host: string,
  where: 'there' | 'elsewhere' = 'there',
): readonly Instance[] {
  if (!seesEverything(accessRules))
    throw new Error('Your token may not see all instances on the host: use one with read:*.');
  if (liveness.kind !== 'live' || !catalogue.isLoaded)
    throw new Error('The console is not live, so it may miss instances: retry once it is.');
  return catalogue
    .services()
    .flatMap((service) => catalogue.entries(service))
    .flatMap(({ instance, gone }) =>
      gone || instance.copy_of || isOn(host, instance) !== (where === 'there') ? [] : instance,
    );
}

export async function previewDrain(session: Session, host: string): Promise<Preview> {
  const instances = instancesOn(session, host);
  const denied = instances.find(
    (one) => !can(session.accessRules, 'operate', one.namespace, one.service_name),
  );
  if (denied !== undefined)
    throw new Error(`Your token lacks operate:${denied.namespace}/${denied.service_name}.`);
  const { services } = await session.dryRun<Removal>('POST', 'protection/preview', {
    instances: withoutHandovers(instances, instancesOn(session, host, 'elsewhere')).map(
      ({ namespace, instance_id }) => ({ namespace, instance_id }),
    ),
  });
  return {
    effect: [
      `Clients stop using ${pluralize(instances.length, 'instance')} until the host is returned. Other names and addresses of the machine are not included.`,
    ],
    rows: instances.map((one) => [keyOf(one), one.maintenance ? 'in maintenance' : '']),
    warnings: services.map(
      (one) =>
        `no instance will be left for ${emptiedText({ ...one, instanceIds: one.instance_ids })}`,
    ),
    needsForce: services.some((one) => one.protected),
    apply:
      instances.length === 0
        ? undefined
        : (reason, force) =>
            drain(session, host, instances, {
              maintenance: 'on',
              reason: hostReason(reason),
              force,
            }),
  };
}

async function drain(
  session: Session,
  host: string,
  instances: readonly Instance[],
  change: object,
): Promise<string> {
  // All leave rotation before any is awaited, so that the drains overlap.
  await changeAll(session, instances, change);
  // The id of a lease moves to another host, and its former holder returns as a standby.
  const leases = instances.filter(isActiveLease);
  await changeAll(
    session,
    instances.filter((one) => !leases.includes(one)),
    { ...change, drain_ms: DRAIN_MS },
  );
  if (leases[0] !== undefined)
    throw new Error(`${keyOf(leases[0])} is handing over: drain again once it has left the host.`);
  const drained = new Set(instances.map(keyOf));
  const added = instancesOn(session, host).find((one) => !drained.has(keyOf(one)));
  if (added !== undefined)
    throw new Error(`${keyOf(added)} has registered meanwhile: drain again.`);
  return `Drained ${pluralize(instances.length, 'instance')}: no watcher uses them.`;
}

export async function previewReturn(session: Session, host: string): Promise<Preview> {
  const registered = instancesOn(session, host);
  const inMaintenance = await readOwnership(
    (token) => readHistory(session, host, token),
    registered,
  );
  const { ended, kept } = selectEnded(
    inMaintenance,
    registered,
    { includes: (one) => isOn(host, one) },
    false,
  );
  const apply: Preview['apply'] = async (reason) => {
    await changeAll(session, ended, { maintenance: 'off', reason });
    return `Returned the host${kept.length > 0 ? `, except for ${pluralize(kept.length, 'instance')}` : ''}.`;
  };
  return {
    effect: [
      ended.length === 0
        ? 'No instance is in maintenance for this host.'
        : `Clients use ${pluralize(ended.length, 'instance')} again, once registered and healthy.`,
    ],
    rows: ended.map((one) => [keyOf(one), '']),
    warnings: kept.map(({ instance, why }) => `${keyOf(instance)} stays in maintenance: ${why}`),
    apply: ended.length === 0 ? undefined : apply,
  };
}

function readHistory(session: Session, host: string, page_token: string): Promise<HistoryPage> {
  const path = `history?${new URLSearchParams({ namespace: '*', page_token })}`;
  const narrowed = new URLSearchParams({ maintenance_host: host, page_size: '1000' });
  // A node may have a lower limit, and one of 0.7.0 rejects the host.
  return session.get<HistoryPage>(`${path}&${narrowed}`).catch(() => session.get(path));
}

/** A rejection does not stop the other changes. An outage or a drain timeout does. */
async function changeAll(
  session: Session,
  instances: readonly InstanceState[],
  body: object,
): Promise<void> {
  const queue = instances.toReversed();
  const problems: string[] = [];
  let done = 0;
  const work = async (): Promise<void> => {
    for (let one = queue.pop(); one !== undefined; one = queue.pop()) {
      try {
        await setStatus(session, one, body);
        done++;
      } catch (error) {
        problems.push(`${keyOf(one)}: ${(error as Error).message}`);
        if (!(error instanceof ApiError) || error.isTransient) queue.length = 0;
      }
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
  if (problems.length > 0)
    throw new Error(
      `Complete for ${done} of ${pluralize(instances.length, 'instance')}. ${problems[0]}`,
    );
}

async function setStatus(
  session: Session,
  { namespace, instance_id: id }: InstanceState,
  body: object,
): Promise<void> {
  const path = `instances/${encodeURIComponent(id)}/status?${new URLSearchParams({ namespace })}`;
  const { watchers_pending: pending, blockers } = await session
    .write<{ readonly watchers_pending: number; readonly blockers?: readonly string[] }>(path, {
      method: 'PUT',
      body,
      timeoutMs: TIMEOUT_MS,
    })
    .catch((error: unknown) => {
      if (error instanceof ApiError && error.status === 404)
        return { watchers_pending: 0, blockers: [] };
      throw error;
    });
  if (pending > 0)
    throw new Error(
      `in maintenance, but ${pluralize(pending, 'watcher')} may still use it: drain again to keep waiting${blockersText(blockers)}`,
    );
}
