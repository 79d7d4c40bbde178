// `rollcall deregister` with several ids or a file: one call and one outcome for each instance.
import { instanceAddress } from '../../shared/net/address/address.ts';
import type { RegistryClient } from '../../client/index.ts';
import { ConfigError } from '../../shared/config/config-error.ts';
import { defaultLimits } from '../../shared/config/limits.ts';
import { readConsulFile } from '../../integrations/consul/format/definition-file.ts';
import {
  type InstanceReference,
  readInstanceReferences,
} from '../../shared/input/instance-references.ts';
import { parseCopyId } from '../../shared/model/routing/copy-id.ts';
import { inputName } from './options/input-name.ts';
import { DEFAULT_NAMESPACE } from '../../shared/model/values/label.ts';
import { plural } from '../../shared/text/plural.ts';
import { printable } from '../../shared/text/printable.ts';
import type { DeregisterRequest } from '../../shared/schema/gen/rollcall/v1/DeregisterRequest.ts';
import type { Instance } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import {
  batchFailure,
  changeAll,
  drainAll,
  hasFailed,
  keyOf,
  type Outcome,
  outcomeOf,
  type Target,
} from './batch.ts';
import type { CliContext } from './context.ts';
import { listAllInstances } from './list-instances.ts';
import { type ClientFlags, newRequestId, withClient } from './options/client-options.ts';
import {
  DEFAULT_DRAIN_MS,
  drainFailure,
  type DrainFlags,
  drainSuffix,
} from './options/drain-option.ts';
import { checkRemoval, warnOfLastDrain } from './options/force-option.ts';
import { inNamespace } from './options/default-namespace.ts';
import { parseFile } from './options/instance-input.ts';
import { withDefaultNamespace } from './options/default-namespace.ts';
import { referenceOf } from './options/qualified-id.ts';
import { explainAbsence, explainEmptyList } from './output/empty-list-hint.ts';
import { jsonLine } from './output/json-output.ts';

export interface DeregisterFlags extends ClientFlags, DrainFlags {
  readonly generation?: string;
  readonly reason?: string;
  readonly force?: true;
}

export async function deregisterMany(
  ids: readonly string[],
  flags: DeregisterFlags,
  context: CliContext,
): Promise<void> {
  const references = readReferences(ids, flags, context);
  // The outcomes report the errors of the writes, so any other error is that of a read.
  const results = await withClient(flags, context, 'idempotent', async (client) => {
    const { targets, others } = await resolve(client, references);
    const [first] = targets;
    if (isBulk(targets)) await checkRemoval(client, targets, flags.force === true, context);
    else if (first && flags.drainMs !== 0) await warnOfLastDrain(client, first, context);
    const outcomes = [...(await deregisterAll(client, targets, flags, context)), ...others];
    if (flags.json !== true && !outcomes.some(({ outcome }) => outcome === 'unknown')) {
      for (const hint of await absenceHints(client, outcomes)) context.warn(hint);
    }
    return outcomes;
  });
  if (flags.json === true) context.print(jsonLine({ results }));
  else context.print(results.map((one) => printable(describe(one, flags))).join('\n'));
  const failure = batchFailure(results);
  if (failure !== undefined) throw failure;
  const { drainMs = DEFAULT_DRAIN_MS } = flags;
  // An outcome with a detail needed no call.
  const pending = results.filter((one) => one.detail === '' && one.watchers_pending !== 0);
  if (drainMs > 0 && pending.length > 0)
    throw drainFailure(plural(pending.length, 'instance'), drainMs);
}

/** A single id may be that of a stop script, and an instance may always deregister itself. */
const isBulk = (targets: readonly Target[]): boolean => targets.length > 1;

/** Each hint costs a call, and the first few show a wrong namespace. */
const MAX_HINTS = 5;

async function absenceHints(
  client: RegistryClient,
  outcomes: readonly Outcome[],
): Promise<ReadonlySet<string>> {
  const absent = outcomes.filter(({ outcome }) => outcome === 'not_registered').slice(0, MAX_HINTS);
  const hints = absent.map(async (one) => {
    if (one.instance_id !== '') return explainAbsence(client, one);
    // Without an id, the detail is "SERVICE at ADDRESS".
    const [service] = one.detail.split(' ');
    return printable(
      await explainEmptyList(client, { namespace: one.namespace, service, read: {} }),
    );
  });
  return new Set((await Promise.all(hints)).filter((hint) => hint !== ''));
}

function readReferences(
  ids: readonly string[],
  flags: DeregisterFlags,
  context: CliContext,
): readonly InstanceReference[] {
  const { file, namespace, generation } = flags;
  if (generation !== undefined) {
    throw new ConfigError(
      '--generation: requires a single id, without --file or a namespace in it',
    );
  }
  if (file === undefined) return ids.map((id) => referenceOf(id, flags));
  if (ids.length > 0) throw new ConfigError(`${ids[0]}: cannot be combined with --file`);
  const references = parseFile(file, context, (text) =>
    readInstanceReferences(text, (consulFile) => readConsulFile(consulFile, defaultLimits)),
  ).map((one) => inNamespace(file, namespace, one));
  if (references.length === 0)
    throw new ConfigError(`--file: ${inputName(file)} contains no instances`);
  return withDefaultNamespace(references, context);
}

/**
 * A definition without an id stands for the instances with its service, host and port, because
 * `register` generated their ids. `others` are the references that need no call.
 */
async function resolve(
  client: RegistryClient,
  references: readonly Instance[],
): Promise<{ readonly targets: readonly Target[]; readonly others: readonly Outcome[] }> {
  const targets = new Map<string, Target>();
  const others: Outcome[] = [];
  const lists = new Map<string, Awaited<ReturnType<typeof listAllInstances>>>();
  for (const reference of references) {
    const { instance_id: id = '', service_name: service = '', host = '', port = 0 } = reference;
    const target = { namespace: reference.namespace || DEFAULT_NAMESPACE, instance_id: id };
    const { namespace } = target;
    if (parseCopyId(id) !== undefined) {
      others.push(outcomeOf(target, 'skipped', 'a copy is removed with its original'));
    } else if (id !== '' || service === '') {
      targets.set(keyOf(target), target);
    } else {
      const key = `${namespace}/${service}`;
      const list =
        lists.get(key) ?? (await listAllInstances(client, { namespace, services: [service] }));
      lists.set(key, list);
      const found = list.filter((one) => one.host === host && one.port === port && !one.copy_of);
      for (const one of found) targets.set(keyOf(one), one);
      const address = `${service} at ${instanceAddress({ host, port })}`;
      if (found.length === 0) others.push(outcomeOf(target, 'not_registered', address));
    }
  }
  return { targets: [...targets.values()], others };
}

/** Removes all instances before it waits for any drain, so that they share one timeout. */
async function deregisterAll(
  client: RegistryClient,
  targets: readonly Target[],
  { reason = '', drainMs = DEFAULT_DRAIN_MS, force }: DeregisterFlags,
  context: CliContext,
): Promise<readonly Outcome[]> {
  const requestIds = new Map(targets.map((one) => [keyOf(one), newRequestId(context)]));
  const requestOf = (target: Target): DeregisterRequest => ({
    namespace: target.namespace,
    instance_id: target.instance_id,
    reason,
    keep_last: isBulk(targets) && force !== true,
    request_id: requestIds.get(keyOf(target)) ?? '',
  });
  const outcomes = await changeAll(context, targets, async (target) =>
    (await client.deregister(requestOf(target))).existed ? 'deregistered' : 'not_registered',
  );
  if (drainMs === 0) return outcomes;
  const drained = await drainAll(
    client,
    context,
    outcomes.filter((one) => !hasFailed(one)),
    client.runtime.now() + drainMs,
    (target, drain, call) => client.deregister({ ...requestOf(target), drain }, call),
  );
  const byKey = new Map(drained.map((one) => [keyOf(one), one]));
  return outcomes.map((one) => byKey.get(keyOf(one)) ?? one);
}

function describe(result: Outcome, flags: DeregisterFlags): string {
  const { instance_id: id, outcome, detail, watchers_pending: pending } = result;
  if (id === '' && outcome === 'not_registered') {
    return `${result.namespace}/${detail}: not registered`;
  }
  const text = outcome === 'unknown' ? 'outcome unknown' : outcome.replace('_', ' ');
  if (detail !== '') return `${keyOf(result)}: ${text}: ${detail}`;
  return `${keyOf(result)}: ${text}${drainSuffix(flags, pending, result.blockers)}`;
}
