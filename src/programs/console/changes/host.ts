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
import { ApiError } from '../api-client/request.ts';
import type { Session } from '../api-client/session.ts';
import { pluralize } from '../model/format.ts';
import type { Instance } from '../model/messages.ts';
import { can, seesEverything } from '../model/permissions.ts';
import type { Action, Confirmation, Outcome, Preview } from './preview.ts';
import { DRAIN_MS, pendingText, previewRemoval, setStatus } from './removal.ts';
import { undefinedIfNotFound } from './write.ts';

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

export const drainHost = (session: Session, host: string): Action => ({
  name: 'Drain host',
  hasReason: true,
  preview: () => previewDrain(session, host),
});

export const returnHost = (session: Session, host: string): Action => ({
  name: 'Return host',
  hasReason: true,
  preview: () => previewReturn(session, host),
});

async function previewDrain(session: Session, host: string): Promise<Preview> {
  const instances = instancesOn(session, host);
  const denied = instances.find(
    (one) => !can(session.accessRules, 'operate', one.namespace, one.service_name),
  );
  if (denied !== undefined)
    throw new Error(`Your token lacks operate:${denied.namespace}/${denied.service_name}.`);
  const leaving = withoutHandovers(instances, instancesOn(session, host, 'elsewhere'));
  const apply: Preview['apply'] = async (confirmation) => ({
    ...(await drain(session, host, instances, confirmation)),
    undo: returnHost(session, host),
  });
  return {
    effect: [
      `Clients stop using ${pluralize(instances.length, 'instance')} until the host is returned. Other names and addresses of the machine are not included.`,
    ],
    rows: instances.map((one) => [keyOf(one), one.maintenance ? 'in maintenance' : '']),
    ...(await previewRemoval(session, leaving)),
    apply: instances.length === 0 ? undefined : apply,
  };
}

const incomplete = (text: string): Outcome => ({ kind: 'incomplete', text });

async function drain(
  session: Session,
  host: string,
  instances: readonly Instance[],
  { reason, force, onProgress }: Confirmation,
): Promise<Outcome> {
  const change = { maintenance: 'on', reason: hostReason(reason), force };
  // The id of a lease moves to another host, and its former holder returns as a standby.
  const leases = instances.filter(isActiveLease);
  const awaited = instances.filter((one) => !isActiveLease(one));
  // All leave rotation before any is awaited, so that the drains overlap.
  const failure =
    (await changeAll(session, instances, change, 'Out of rotation', onProgress)) ??
    (await changeAll(session, awaited, { ...change, drain_ms: DRAIN_MS }, 'Drained', onProgress));
  if (failure !== undefined) return failure;
  if (leases[0] !== undefined)
    return incomplete(`${keyOf(leases[0])} is handing over: retry once it has left the host.`);
  const drained = new Set(instances.map(keyOf));
  const text = `Drained ${pluralize(instances.length, 'instance')}`;
  try {
    const added = instancesOn(session, host).find((one) => !drained.has(keyOf(one)));
    return added === undefined
      ? { kind: 'done', text: `${text}: no watcher uses them.` }
      : incomplete(`${text}, but ${keyOf(added)} has registered meanwhile.`);
  } catch (error) {
    return incomplete(`${text}. ${(error as Error).message}`);
  }
}

async function previewReturn(session: Session, host: string): Promise<Preview> {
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
  const apply: Preview['apply'] = async ({ reason, onProgress }) => {
    const change = { maintenance: 'off', reason };
    const failure = await changeAll(session, ended, change, 'Returned', onProgress);
    const text = `Returned the host${kept.length > 0 ? `, except for ${pluralize(kept.length, 'instance')}` : ''}.`;
    return { ...(failure ?? { kind: 'done', text }), undo: drainHost(session, host) };
  };
  return {
    effect: [
      ended.length === 0
        ? 'No instance is in maintenance for this host.'
        : `Clients use ${pluralize(ended.length, 'instance')} again, once registered and healthy, except at 0% of a split.`,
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

/**
 * Resolves with undefined if every change is complete. A rejection does not stop the other changes.
 * An outage or a drain timeout does.
 */
async function changeAll(
  session: Session,
  instances: readonly InstanceState[],
  body: object,
  label: string,
  onProgress: Confirmation['onProgress'],
): Promise<Outcome | undefined> {
  const queue = instances.toReversed();
  const failures: Outcome[] = [];
  let done = 0;
  const progress = (): string => `${label}: ${done} of ${pluralize(instances.length, 'instance')}.`;
  const work = async (): Promise<void> => {
    for (let one = queue.pop(); one !== undefined; one = queue.pop()) {
      onProgress(progress());
      try {
        const response = await setStatus(session, one, body).catch(undefinedIfNotFound);
        const pending = response && pendingText(response);
        if (pending === undefined) done++;
        else {
          failures.push(incomplete(`${keyOf(one)} is in maintenance, but ${pending}`));
          queue.length = 0;
        }
      } catch (error) {
        const kind = error instanceof ApiError ? 'incomplete' : 'unknown';
        failures.push({ kind, text: `${keyOf(one)}: ${(error as Error).message}` });
        if (kind === 'unknown') queue.length = 0;
      }
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
  const worst = failures.find(({ kind }) => kind === 'unknown') ?? failures[0];
  return worst && { ...worst, text: `${progress()} ${worst.text}` };
}
