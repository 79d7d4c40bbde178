// Handlers for protected services.
import { invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import { checkCount, checkLabel, parseNamespace } from '../../shared/model/values/text.ts';
import { canSee, type CommandBody, visibleRegistry } from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { authorizeRead, viewOf } from '../auth/principal.ts';
import { parseProtection } from '../validation/definition.ts';
import { parseCurrentRead } from '../validation/request.ts';
import type { InputOf } from '../validation/request-types.ts';
import { findElectionProblems } from './elections.ts';
import { readOptions } from './lists.ts';
import { findOutages, MAX_LISTED } from './outages.ts';
import { submit, toError } from './registrations.ts';
import { runQuery } from './run-query.ts';

/** The number of rollcall.v1.Definition.Protect.DEFAULT. */
const DEFAULT = 3;

export async function getProtection(
  context: CallContext,
  input: InputOf<'GetProtectionRequest'>,
  caller: Caller,
): Promise<MessageOf<'GetProtectionResponse'>> {
  const read = readOptions(parseCurrentRead(input.read), caller);
  const view = viewOf((await authorizeRead(context, read, caller)).principal);
  const { registry } = context.node;
  const outages = input.diagnose
    ? await runQuery(context, caller, findOutages(registry, view, context.clock.unixNow()))
    : { outages: [], moreOutages: 0, diagnoses: [] };
  const elections = input.diagnose
    ? await runQuery(context, caller, findElectionProblems(context.node, view))
    : { electionProblems: [], moreElectionProblems: 0 };
  const { protection, revision } = registry;
  const isVisible = (one: { readonly namespace: string; readonly name: string }): boolean =>
    canSee(view, one.namespace, one.name);
  const all = protection.lastResorts().filter(isVisible);
  const degraded = input.diagnose ? protection.degraded().filter(isVisible) : [];
  const conflicts = input.diagnose ? protection.addressConflicts().filter(isVisible) : [];
  return {
    revision,
    protect: protection.isOn ? 'on' : 'off',
    lastResortMs: protection.lastResortMs,
    lastResorts: all
      .slice(0, MAX_LISTED)
      .map(({ isRecovering, ...one }) => ({ ...one, recovering: isRecovering })),
    moreLastResorts: Math.max(0, all.length - MAX_LISTED),
    suspended: protection
      .suspended()
      .filter(isVisible)
      .map(({ namespace, name }) => `${namespace}/${name}`),
    ...outages,
    ...elections,
    degraded: degraded.slice(0, MAX_LISTED),
    moreDegraded: Math.max(0, degraded.length - MAX_LISTED),
    addressConflicts: conflicts.slice(0, MAX_LISTED),
    moreAddressConflicts: Math.max(0, conflicts.length - MAX_LISTED),
  };
}

export async function setProtection(
  context: CallContext,
  input: InputOf<'SetProtectionRequest'>,
  caller: Caller,
): Promise<MessageOf<'SetProtectionResponse'>> {
  const { isOn, lastResortMs } = parseProtection('', input);
  if (input.protect === DEFAULT || (isOn === undefined && lastResortMs === 0))
    throw invalidArgument('protect', 'is neither on nor off: set it, or last_resort_ms');
  const { revision } = await write(context, { kind: 'setProtection', isOn, lastResortMs }, caller);
  return { revision };
}

export async function endLastResort(
  context: CallContext,
  { name, ...input }: InputOf<'EndLastResortRequest'>,
  caller: Caller,
): Promise<MessageOf<'EndLastResortResponse'>> {
  const { labelBytes } = context.limits;
  checkLabel('name', name, labelBytes);
  const namespace = parseNamespace('namespace', input.namespace, labelBytes);
  const result = await write(context, { kind: 'endLastResort', namespace, name }, caller);
  return { revision: result.revision, existed: result.count > 0 };
}

async function write(
  context: CallContext,
  command: CommandBody,
  caller: Caller,
): Promise<{ readonly revision: number; readonly count: number }> {
  const { result, principal } = await submit(context, command, '', caller);
  if (result.kind !== 'updated') throw toError(result, principal);
  return result;
}

export async function previewRemoval(
  context: CallContext,
  input: InputOf<'PreviewRemovalRequest'>,
  caller: Caller,
): Promise<MessageOf<'PreviewRemovalResponse'>> {
  const { node, limits } = context;
  checkCount('instances', input.instances.length, 'instances', limits.beats);
  const read = readOptions(parseCurrentRead(input.read), caller);
  const view = viewOf((await authorizeRead(context, read, caller)).principal);
  const { protection, revision } = node.registry;
  const visible = visibleRegistry(node.registry, view);
  const records = input.instances.flatMap(({ namespace, instanceId }, at) => {
    const scope = parseNamespace(`instances[${at}].namespace`, namespace, limits.labelBytes);
    return visible.get(scope, instanceId) ?? [];
  });
  const services = protection
    .emptiedWithout(records)
    .filter(({ service }) => canSee(view, service.namespace, service.name))
    .map(({ service, isRejected }) => ({ ...service, protected: isRejected }));
  return { revision, services };
}
