// The actions on an instance: Drain, Return and Deregister. They read from the registry, because
// the watch stream may lag behind another operator's change.
import {
  isActiveLease,
  isStandby,
  withoutHandovers,
} from '../../../shared/model/election/election.ts';
import { conditionLabel, conditionOf } from '../../../shared/model/health/condition.ts';
import { instanceAddress } from '../../../shared/net/address/address.ts';
import type { Session } from '../api-client/session.ts';
import { displayStatus } from '../model/display-status.ts';
import { pluralize } from '../model/format.ts';
import type { Instance, InstanceResponse } from '../model/messages.ts';
import { can, type Permission } from '../model/permissions.ts';
import type { Action, Outcome, Preview } from './preview.ts';
import {
  DRAIN_MS,
  type Drained,
  instancePath,
  pendingText,
  previewRemoval,
  setStatus,
  TIMEOUT_MS,
} from './removal.ts';
import { undefinedIfNotFound, write } from './write.ts';

/** Up to this size, a service's healthy instances are counted by a linearizable read. */
const EXACT_COUNT = 50;
const WAITING = `Waiting up to ${DRAIN_MS / 1000} s until no watcher uses the instance.`;

const permits = (session: Session, permission: Permission, instance: Instance): boolean =>
  can(session.accessRules, permission, instance.namespace, instance.service_name);

const isHealthy = (one: Instance): boolean => displayStatus(one) === 'healthy';
const isDraining = ({ status }: Instance): boolean => status === 'draining';

/** The actions that the token permits and that would change the instance. */
export function actionsFor(session: Session, instance: Instance): readonly Action[] {
  // A copy follows its original and cannot be written to.
  if (instance.copy_of) return [];
  const [canOperate, canRegister] = [
    permits(session, 'operate', instance),
    permits(session, 'register', instance),
  ];
  const isOut = isDraining(instance) || displayStatus(instance) === 'maintenance';
  // The holder of a lease that is draining has resigned, which is final.
  const hasResigned = isActiveLease(instance) && isDraining(instance);
  const canDrain = canOperate ? !instance.maintenance : canRegister && !isOut;
  return [
    ...(isOut && !hasResigned && (canOperate || canRegister) ? [restore(session, instance)] : []),
    ...(canDrain && !hasResigned ? [drain(session, instance)] : []),
    ...(permits(session, 'deregister', instance) ? [deregister(session, instance)] : []),
  ];
}

const read = (session: Session, instance: Instance): Promise<Instance | undefined> =>
  session
    .get<InstanceResponse>(instancePath(instance))
    .then((found) => found.instance, undefinedIfNotFound);

const unchangeable = (sentence: string): Preview => ({ effect: [sentence], apply: undefined });

/** The number of healthy instances in the service, other than this one. */
async function countOthers(session: Session, instance: Instance): Promise<number> {
  const { namespace, service_name: name, instance_id: id } = instance;
  const query = new URLSearchParams({ namespace, status: 'healthy' });
  const page = await session.get<{
    readonly instances: readonly Instance[];
    readonly next_page_token: string;
  }>(`services/${encodeURIComponent(name)}/instances?${query}&page_size=${EXACT_COUNT}`);
  const listed = page.instances.filter((one) => one.instance_id !== id && isHealthy(one)).length;
  if (!page.next_page_token) return listed;
  const own = session.catalogue.instance(namespace, id);
  const all = session.catalogue.service(namespace, name)?.counts.healthy ?? 0;
  return Math.max(listed, own && !own.gone && isHealthy(own.instance) ? all - 1 : all);
}

/** Describes what remains of the service. `selected` is the instance as the page showed it. */
async function previewWithout(
  session: Session,
  selected: Instance,
  instance: Instance,
  sentence: string,
): Promise<Omit<Preview, 'apply'>> {
  const { namespace, service_name: name, instance_id: id } = instance;
  const entries = [...(session.catalogue.service(namespace, name)?.entries.values() ?? [])];
  const leaving = withoutHandovers(
    [instance],
    entries.flatMap((entry) => (entry.gone ? [] : entry.instance)),
  );
  const [{ warnings, overrides }, others] = await Promise.all([
    previewRemoval(session, leaving),
    countOthers(session, instance),
  ]);
  const remaining =
    others > 0
      ? `${pluralize(others, 'healthy instance')} of ${name} will remain.`
      : `No healthy instance of ${name} will remain: calls to it will fail unless a failover takes over.`;
  const isReplaced = instance.generation !== selected.generation;
  return {
    effect: [sentence, leaving.length === 0 ? 'A standby will take over.' : remaining],
    warnings: [...(isReplaced ? [`${id} has registered again meanwhile`] : []), ...warnings],
    overrides,
  };
}

/** Counts again, because another change may have been applied after the last preview. */
async function removalOutcome(
  session: Session,
  instance: Instance,
  state: string,
  response: Drained,
): Promise<Outcome> {
  const pending = pendingText(response);
  const others = await countOthers(session, instance).catch(() => undefined);
  const isEmpty = others === 0 && !isActiveLease(instance);
  return {
    kind: pending === undefined ? 'done' : 'incomplete',
    text: `${instance.instance_id} ${state}, ${pending === undefined ? 'and no watcher uses it.' : `but ${pending}`}`,
    warnings: isEmpty ? [`${instance.service_name} has no healthy instance`] : [],
  };
}

/** Maintenance mode outlasts a restart. A token without `operate` can only set the lifecycle. */
function drainChange(session: Session, instance: Instance): readonly [body: object, text: string] {
  const address = instanceAddress(instance);
  const canOperate = permits(session, 'operate', instance);
  const body = canOperate ? { maintenance: 'on' } : { status: 'draining', keep_last: true };
  if (isActiveLease(instance))
    return [body, `${address} resigns as the active instance. This cannot be undone.`];
  const until = canOperate
    ? 'It stays in maintenance until it is returned, even if it registers again within 24 hours.'
    : 'It stays draining until it is returned, sets its own status or registers again.';
  return [body, `Clients stop using ${address}. ${until}`];
}

const drain = (session: Session, selected: Instance): Action => ({
  name: 'Drain',
  hasReason: true,
  async preview() {
    const instance = await read(session, selected);
    if (instance === undefined) return unchangeable(`${selected.instance_id} is not registered.`);
    const [change, sentence] = drainChange(session, instance);
    return {
      ...(await previewWithout(session, selected, instance, sentence)),
      async apply({ reason, force, onProgress }) {
        onProgress(WAITING);
        const { generation } = instance;
        const body = { ...change, generation, reason, drain_ms: DRAIN_MS, ...(force && { force }) };
        const response = await setStatus(session, instance, body);
        const isLease = isActiveLease(instance);
        const state = isLease ? 'is handing over' : 'is out of rotation';
        const outcome = await removalOutcome(session, instance, state, response);
        return { ...outcome, undo: isLease ? undefined : restore(session, instance) };
      },
    };
  },
});

/** Ends both maintenance mode and the lifecycle `draining`, whichever tool has set them. */
const restore = (session: Session, selected: Instance): Action => ({
  name: 'Return',
  hasReason: true,
  async preview() {
    const id = selected.instance_id;
    const instance = await read(session, selected);
    if (instance === undefined) return unchangeable(`${id} is not registered.`);
    const { namespace, service_name: service, maintenance, generation } = instance;
    if (!maintenance && !isDraining(instance)) return unchangeable(stateText(instance));
    for (const permission of ['operate', 'register'] as const) {
      const isNeeded = permission === 'operate' ? maintenance : isDraining(instance);
      if (isNeeded && !permits(session, permission, instance))
        return unchangeable(`Your token lacks ${permission}:${namespace}/${service}.`);
    }
    const change = {
      ...(maintenance && { maintenance: 'off' }),
      ...(isDraining(instance) && { status: isStandby(instance) ? 'starting' : 'healthy' }),
    };
    return {
      effect: [`Clients use ${instanceAddress(instance)} again as soon as it is healthy.`],
      warnings: isDraining(instance)
        ? [`${id} is draining: if its process is shutting down, calls to it will fail`]
        : [],
      async apply({ reason }) {
        await setStatus(session, instance, { ...change, generation, reason });
        const after = await read(session, instance).catch(() => undefined);
        return {
          kind: 'done',
          text: `${id} is returned. ${after === undefined ? '' : stateText(after)}`.trim(),
          undo: drain(session, instance),
        };
      },
    };
  },
});

/** For an instance that Return would not change. */
function stateText(instance: Instance): string {
  const condition = conditionOf(instance);
  if (condition === 'maintenance' && !instance.maintenance && !isDraining(instance))
    return 'Its Consul agent is in maintenance mode: run consul maint -disable on that host.';
  const getsTraffic = instance.status === 'healthy' && condition !== 'no_port';
  return getsTraffic ? 'It is in rotation.' : `It gets no traffic: ${conditionLabel(instance)}.`;
}

const deregister = (session: Session, selected: Instance): Action => ({
  name: 'Deregister',
  hasReason: true,
  isDestructive: true,
  async preview() {
    const id = selected.instance_id;
    const found = await read(session, selected);
    const instance = found ?? selected;
    const apply: Preview['apply'] = async ({ reason, force, onProgress }) => {
      onProgress(WAITING);
      const path = instancePath(instance, '', {
        generation: instance.generation,
        reason,
        drain_ms: String(DRAIN_MS),
        keep_last: String(!force),
      });
      const call = { method: 'DELETE', timeoutMs: TIMEOUT_MS } as const;
      const response = await write<Drained>(session, path, call);
      return removalOutcome(session, instance, 'is deregistered', response);
    };
    if (found === undefined)
      return { effect: [`${id} is not registered. This waits until no watcher uses it.`], apply };
    const sentence = `${id} is removed, and clients stop using ${instanceAddress(instance)}. The console cannot undo this, but a process that still runs there may register again.`;
    return { ...(await previewWithout(session, selected, instance, sentence)), apply };
  },
});
