// The actions on an instance: Drain, Return and Deregister. They read from the registry, because
// the watch stream may lag behind another operator's change.
import { isActiveLease, isStandby } from '../../../shared/model/election/election.ts';
import { conditionLabel, conditionOf } from '../../../shared/model/health/condition.ts';
import { instanceAddress } from '../../../shared/net/address/address.ts';
import type { Session } from '../api-client/session.ts';
import { displayStatus } from '../model/display-status.ts';
import { pluralize } from '../model/format.ts';
import type { Instance } from '../model/messages.ts';
import { can, type Permission } from '../model/permissions.ts';
import { awaitHandover, readStandbys } from './handover.ts';
import type { Action, Outcome, Preview } from './preview.ts';
import {
  DRAIN_MS,
  type Drained,
  instancePath,
  pendingText,
  previewRemoval,
  readInstance,
  setStatus,
  TIMEOUT_MS,
} from './removal.ts';
import { readDefinition } from './service.ts';
import { type Hold, holdsOf, isIn, readSetters } from './setters.ts';
import { write } from './write.ts';

/** Up to this size, a service's healthy instances are counted by a linearizable read. */
const EXACT_COUNT = 50;
const WAITING = `Waiting up to ${DRAIN_MS / 1000} s until no watcher uses the instance.`;

const permits = (session: Session, permission: Permission, instance: Instance): boolean =>
  can(session.accessRules, permission, instance.namespace, instance.service_name);

const isHealthy = (one: Instance): boolean => displayStatus(one) === 'healthy';
const isDraining = (one: Instance): boolean => isIn('draining', one);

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
  sentences: readonly string[],
  hasSuccessor = false,
): Promise<Omit<Preview, 'apply'>> {
  const { service_name: name, instance_id: id } = instance;
  const [{ warnings, overrides }, others] = await Promise.all([
    previewRemoval(session, hasSuccessor ? [] : [instance]),
    countOthers(session, instance),
  ]);
  const remaining =
    others > 0
      ? `${pluralize(others, 'healthy instance')} of ${name} will remain.`
      : `No healthy instance of ${name} will remain: calls to it will fail unless a failover takes over.`;
  const isReplaced = instance.generation !== selected.generation;
  return {
    effect: [
      ...sentences,
      hasSuccessor ? 'A standby will take over, if it still runs.' : remaining,
    ],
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
  warnings: readonly string[] = [],
): Promise<Outcome> {
  const pending = pendingText(response);
  const others = await countOthers(session, instance).catch(() => undefined);
  const isEmpty = others === 0;
  return {
    kind: pending === undefined ? 'done' : 'incomplete',
    text: `${instance.instance_id} ${state}, ${pending === undefined ? 'and no watcher uses it.' : `but ${pending}`}`,
    warnings: [
      ...(isEmpty ? [`${instance.service_name} has no healthy instance`] : []),
      ...warnings,
    ],
  };
}

function drainText(instance: Instance, hold: Hold): string {
  const address = instanceAddress(instance);
  if (isActiveLease(instance))
    return `${address} resigns as the active instance. This cannot be undone.`;
  const first =
    holdsOf(instance).length > 0
      ? `${address} is already out of rotation. This waits until no watcher uses it.`
      : `Clients stop using ${address}.`;
  return hold === 'maintenance'
    ? `${first} It stays in maintenance until it is returned, even if it registers again within 24 hours.`
    : `${first} It stays draining until it is returned, sets its own status or registers again.`;
}

const drain = (session: Session, selected: Instance): Action => ({
  name: 'Drain',
  hasReason: true,
  async preview() {
    const instance = await readInstance(session, selected);
    if (instance === undefined) return unchangeable(`${selected.instance_id} is not registered.`);
    // Maintenance mode outlasts a restart. A token without `operate` can only set the lifecycle.
    const hold = permits(session, 'operate', instance) ? 'maintenance' : 'draining';
    const change =
      hold === 'maintenance' ? { maintenance: 'on' } : { status: 'draining', keep_last: true };
    const isLease = isActiveLease(instance);
    const standbys = isLease ? await readStandbys(session, instance) : [];
    const setters = await readSetters(session, instance, holdsOf(instance));
    const sentences = [drainText(instance, hold), ...setters.sentences];
    return {
      ...(await previewWithout(session, selected, instance, sentences, standbys.length > 0)),
      async apply({ reason, force, onProgress }) {
        onProgress(WAITING);
        const { generation } = instance;
        const body = { ...change, generation, reason, drain_ms: DRAIN_MS, ...(force && { force }) };
        const response = await setStatus(session, instance, body);
        if (isLease && pendingText(response) === undefined) {
          onProgress(`Waiting up to ${DRAIN_MS / 1000} s for the next active instance.`);
          return awaitHandover(session, instance, standbys);
        }
        const state = isLease ? 'was asked to resign' : 'is out of rotation';
        const outcome = await removalOutcome(session, instance, state, response);
        if (isLease || isIn(hold, instance)) return outcome;
        return {
          ...outcome,
          undo: restore(session, instance, { hold, revision: response.revision }),
        };
      },
    };
  },
});

/**
 * Ends both maintenance mode and the lifecycle `draining`, whichever tool has set them. With
 * `undone`, it ends only what that one drain has set.
 */
const restore = (
  session: Session,
  selected: Instance,
  undone?: { readonly hold: Hold; readonly revision: string },
): Action => ({
  name: 'Return',
  hasReason: true,
  async preview() {
    const id = selected.instance_id;
    const instance = await readInstance(session, selected);
    if (instance === undefined) return unchangeable(`${id} is not registered.`);
    const { namespace, service_name: service, generation } = instance;
    const ended = holdsOf(instance).filter((hold) => hold === (undone?.hold ?? hold));
    if (ended.length === 0) return unchangeable(stateText(instance));
    for (const hold of ended) {
      const permission = hold === 'maintenance' ? 'operate' : 'register';
      if (!permits(session, permission, instance))
        return unchangeable(`Your token lacks ${permission}:${namespace}/${service}.`);
    }
    const { revisions, sentences } = await readSetters(session, instance, ended);
    if (undone !== undefined && revisions.some((one) => one !== undone.revision)) {
      const refusal = `Another request also keeps ${id} out of rotation, so this cannot be undone.`;
      return { effect: [refusal, ...sentences], apply: undefined };
    }
    const endsDraining = ended.includes('draining');
    const change = {
      ...(ended.includes('maintenance') && { maintenance: 'off' }),
      ...(endsDraining && { status: isStandby(instance) ? 'starting' : 'healthy' }),
    };
    const kept = holdsOf(instance).find((hold) => !ended.includes(hold));
    return {
      effect: [await returnText(session, instance, kept), ...sentences],
      warnings: endsDraining
        ? [`${id} is draining: if its process is shutting down, calls to it will fail`]
        : [],
      async apply({ reason }) {
        await setStatus(session, instance, { ...change, generation, reason });
        const after = await readInstance(session, instance).catch(() => undefined);
        return {
          kind: 'done',
          text: `${id} is returned. ${after === undefined ? '' : stateText(after)}`.trim(),
          undo: drain(session, instance),
        };
      },
    };
  },
});

async function returnText(session: Session, instance: Instance, kept?: Hold): Promise<string> {
  const { namespace, service_name: name } = instance;
  const address = instanceAddress(instance);
  if (kept !== undefined)
    return `Only the drain is undone: ${address} stays ${kept === 'draining' ? kept : 'in maintenance'}, and gets no traffic.`;
  if (isStandby(instance)) return `${address} becomes a standby again.`;
  const definition = await readDefinition(session, { namespace, name });
  const unless = definition?.split.length ? `, unless the split of ${name} gives it 0%` : '';
  return `Clients use ${address} again as soon as it is healthy${unless}.`;
}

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
    const found = await readInstance(session, selected);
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
      return removalOutcome(session, instance, 'is deregistered', response, [
        `if its process or its agent still runs, ${id} may register again and get traffic`,
      ]);
    };
    if (found === undefined)
      return { effect: [`${id} is not registered. This waits until no watcher uses it.`], apply };
    const sentence = `${id} is removed, and clients stop using ${instanceAddress(instance)}. The console cannot undo this, but a process that still runs there may register again.`;
    const election = isActiveLease(instance)
      ? ['This is no handover: a successor first waits for the TTL of the lease. Drain hands over.']
      : [];
    const sentences = [sentence, ...election];
    return { ...(await previewWithout(session, selected, instance, sentences)), apply };
  },
});
