// The calls that start and end the maintenance of a machine (docs/design/health.md).
import {
  type CallContext,
  ClientError,
  fetchAllPages,
  type RegistryClient,
} from '../../../client/index.ts';
import { isActiveLease, withoutHandovers } from '../../../shared/model/election/election.ts';
import type { Drain } from '../../../shared/schema/gen/rollcall/v1/Drain.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { SetStatusResponse__Output } from '../../../shared/schema/gen/rollcall/v1/SetStatusResponse.ts';
import {
  changeAll,
  drainAll,
  hasFailed,
  keyOf,
  type Outcome,
  outcomeOf,
  type Target,
} from '../batch.ts';
import type { CliContext } from '../context.ts';
import { listAllInstances } from '../list-instances.ts';
import { newRequestId } from '../options/client-options.ts';
import { checkRemoval } from '../options/force-option.ts';
import { isOriginal, type Machine } from './machine.ts';
import {
  type HistoryPage,
  hostReason,
  readOwnership,
  selectEnded,
} from '../../../shared/model/lifecycle/host-maintenance.ts';

export interface HostJob {
  readonly client: RegistryClient;
  readonly context: CliContext;
  readonly machine: Machine;
  /** One namespace, or `*`. */
  readonly namespace: string;
  readonly reason: string;
}

export interface HostResult {
  readonly outcomes: readonly Outcome[];
  /** At least the instances on the machine and on similar hosts, in any visible namespace. */
  readonly registered: readonly Instance__Output[];
  /** Why the command must fail although no change did, or ''. */
  readonly problem: string;
}

/** Bounds the passes over instances that keep registering. */
const MAX_PASSES = 20;
const RELEASE_POLL_MS = 100;
const HISTORY_PAGE_SIZE = 1000;

const isInScope = ({ namespace }: HostJob, one: Target): boolean =>
  namespace === '*' || one.namespace === namespace;

const isNotFound = (error: unknown): boolean =>
  error instanceof ClientError && (error.status === 'NOT_FOUND' || error.reason === 'generation');

/** Resolves with `outcome` once the call is applied, or with `not_registered`. */
async function outcomeAfter(call: Promise<unknown>, outcome: string): Promise<string> {
  try {
    await call;
    return outcome;
  } catch (error) {
    if (isNotFound(error)) return 'not_registered';
    throw error;
  }
}

/** The hosts to limit a read to, or none if it must cover all. */
async function relatedHosts(
  { client, machine }: HostJob,
  with_past_maintenance = false,
): Promise<readonly string[]> {
  try {
    const { pages } = await fetchAllPages((page_token) =>
      client.listHostNames({ with_past_maintenance, page_token }),
    );
    return await machine.relatedHosts(pages.flatMap(({ names }) => names));
  } catch (error) {
    // A node of 0.7.0 lacks the call, and ignores the hosts of a read. The call then fails with
    // another error if a further endpoint hangs. A read of all hosts is right in every case.
    if (error instanceof ClientError) return [];
    throw error;
  }
}

async function listRegistered(
  { client, machine }: HostJob,
  hosts: readonly string[],
): Promise<readonly Instance__Output[]> {
  const registered = (await listAllInstances(client, { namespace: '*' }, hosts)).filter(isOriginal);
  await machine.resolve(registered);
  return registered;
}

/** The instances on other machines that are in the services of these leases. */
async function listRivals(
  { client, machine }: HostJob,
  leases: readonly Instance__Output[],
): Promise<readonly Instance__Output[]> {
  const rivals: (readonly Instance__Output[])[] = [];
  for (const { namespace, service_name: name } of leases)
    rivals.push(await listAllInstances(client, { namespace, services: [name] }));
  return rivals.flat().filter((one) => isOriginal(one) && !machine.includes(one));
}

/** Repeats until a list shows no instance on the machine that has not been drained. */
export async function startMaintenance(
  job: HostJob,
  drainMs: number,
  force: boolean,
): Promise<HostResult> {
  const { client, machine } = job;
  const outcomes = new Map<string, Outcome>();
  let registered = await listRegistered(job, await relatedHosts(job));
  const untilMs = client.runtime.now() + drainMs;
  const result = (problem = ''): HostResult => ({
    outcomes: [...outcomes.values()],
    registered,
    problem,
  });
  for (let pass = 0; pass < MAX_PASSES; pass++) {
    const remaining = registered.filter(
      (one) =>
        isInScope(job, one) &&
        machine.includes(one) &&
        (!one.maintenance || outcomes.get(keyOf(one))?.watchers_pending !== 0),
    );
    if (remaining.length === 0) return result();
    if (pass === 0) {
      const elsewhere = await listRivals(job, remaining.filter(isActiveLease));
      await checkRemoval(client, withoutHandovers(remaining, elsewhere), force, job.context);
    }
    const drained = await drainInstances(job, remaining, { untilMs, force });
    for (const one of drained) outcomes.set(keyOf(one), one);
    if (drained.some(hasFailed)) return result();
    const pending = drained.filter(
      (one) => one.outcome !== 'not_registered' && one.watchers_pending !== 0,
    );
    if (pending.length > 0) {
      return result(
        `watchers may still use ${pending.length} of its instances. An unreachable node counts as a watcher: check rollcall status, and repeat the command to keep waiting`,
      );
    }
    try {
      for (const lease of remaining.filter(isActiveLease)) {
        if (!(await isReleasedBy(client, lease, untilMs)))
          return result(`${keyOf(lease)} is still stopping: repeat the command to keep waiting`);
      }
      registered = await listRegistered(job, await relatedHosts(job));
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      return result(`the check for new instances failed: ${error.message}`);
    }
  }
  return result('new instances keep registering: stop what starts them, and repeat the command');
}

/** The former holder then has the record of a standby, which the next pass finds. */
async function isReleasedBy(
  client: RegistryClient,
  lease: Instance__Output,
  untilMs: number,
): Promise<boolean> {
  const selector = { namespace: lease.namespace, services: [lease.service_name] };
  for (; ; await client.runtime.sleep(RELEASE_POLL_MS)) {
    const current = (await listAllInstances(client, selector)).find(isActiveLease);
    if (current?.generation !== lease.generation) return true;
    if (client.runtime.now() >= untilMs) return false;
  }
}

/** Takes all instances out of rotation before it waits for any, so that the drains overlap. */
async function drainInstances(
  { client, context, reason }: HostJob,
  instances: readonly Instance__Output[],
  { untilMs, force }: { readonly untilMs: number; readonly force: boolean },
): Promise<readonly Outcome[]> {
  const requestIds = new Map(instances.map((one) => [keyOf(one), newRequestId(context)]));
  // A lease may move to another host meanwhile.
  const tokens = new Map(
    instances.filter(isActiveLease).map((one) => [keyOf(one), one.generation]),
  );
  const send = (
    target: Target,
    drain: Drain | null = null,
    call?: CallContext,
  ): Promise<SetStatusResponse__Output> =>
    client.setStatus(
      {
        namespace: target.namespace,
        instance_id: target.instance_id,
        generation: tokens.get(keyOf(target)) ?? '0',
        maintenance: 'ON',
        reason: hostReason(reason),
        request_id: requestIds.get(keyOf(target)) ?? '',
        drain,
        force,
      },
      call,
    );
  const outcomes = await changeAll(context, instances, (one) =>
    outcomeAfter(
      send(one),
      isActiveLease(one) ? 'resigned' : one.maintenance ? 'already_on' : 'on',
    ),
  );
  if (outcomes.some(hasFailed)) return outcomes;
  const removed = outcomes.filter(({ outcome }) => outcome === 'not_registered');
  const present = outcomes.filter((one) => !removed.includes(one));
  return [...(await drainAll(client, context, present, untilMs, send)), ...removed];
}

/**
 * Also ends the maintenance of instances that are not registered now, as after a reboot: they would
 * otherwise return in maintenance mode.
 */
export async function endMaintenance(job: HostJob, force: boolean): Promise<HostResult> {
  const { client, context, machine, reason } = job;
  const hosts = await relatedHosts(job, true);
  const registered = await listRegistered(job, hosts);
  const inMaintenance = await readOwnership(
    historyReader(job, hosts),
    registered.filter((one) => isInScope(job, one)),
  );
  await machine.resolve(
    inMaintenance.flatMap(({ instance, owner }) =>
      owner?.kind === 'host' ? [instance, owner.location] : instance,
    ),
  );
  const selected = selectEnded(inMaintenance, registered, machine, force);
  const ended = await changeAll(context, selected.ended, ({ namespace, instance_id }) => {
    const request = { namespace, instance_id, reason, request_id: newRequestId(context) };
    return outcomeAfter(client.setStatus({ ...request, maintenance: 'OFF' }), 'off');
  });
  const outcomes = [
    // The others were removed, and their maintenance had already ended.
    ...ended.filter(({ outcome }) => outcome !== 'not_registered'),
    ...selected.kept.map(({ instance, why }) => outcomeOf(instance, 'kept', why)),
  ];
  const problem = selected.hasUnknown
    ? 'the audit log does not show what set some of them: end those by id, or all with --force'
    : '';
  return { outcomes, registered, problem };
}

function historyReader(
  { client, namespace }: HostJob,
  hosts: readonly string[],
): (token: string) => Promise<HistoryPage> {
  const scope = { namespace, maintenance_hosts: [...hosts] };
  let size = HISTORY_PAGE_SIZE;
  return (page_token) =>
    client.history({ ...scope, page_token, page_size: size }).catch((error: unknown) => {
      // A node may have a lower limit.
      if (!(error instanceof ClientError) || error.field !== 'page_size') throw error;
      size = 0;
      return client.history({ ...scope, page_token });
    });
}
