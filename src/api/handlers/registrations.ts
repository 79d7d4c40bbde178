// Handlers for instance writes. Each validates the request, submits a command to the node and maps
// the result to a response.
import { GUARDED_DRAIN_LEVEL } from '../../shared/model/levels/command-levels.ts';
import { isOutputDue } from '../../shared/model/health/check-output.ts';
import { LIVENESS_CHECK } from '../../shared/model/health/condition.ts';
import { revision } from '../../shared/lib/ids.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import {
  rejectionError,
  noSuchInstance,
  type ApplyResult,
  type CommandBody,
  findReportedCheck,
  fingerprintOf,
  isElectionLease,
  type RegisterItem,
  type ReportCheck,
  sharedInterval,
  visibleRegistry,
} from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { accessDenied } from '../auth/access-error.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { checkDrainable, withDrain, parseDrain } from './drains.ts';
import { linkToCaller } from './self-registration.ts';
import { submitAsClient, type Principal, viewOf } from '../auth/principal.ts';
import type {
  DeregisterInput,
  InputOf,
  RegisterBatchInput,
  RegisterInput,
  SetStatusInput,
} from '../validation/request-types.ts';
import {
  parseDeregister,
  parseRegister,
  parseRegisterBatch,
  parseReportCheck,
  parseSetStatus,
} from '../validation/request.ts';
import { noteRegistrant } from '../auth/client-identity.ts';

type ResultOf<Kind extends ApplyResult['kind']> = Extract<ApplyResult, { readonly kind: Kind }>;

export async function register(
  context: CallContext,
  input: RegisterInput,
  caller: Caller,
): Promise<MessageOf<'RegisterResponse'>> {
  noteRegistrant(caller);
  const command = parseRegister(input, context.limits);
  const guard = context.registrationGuard;
  if (guard.appliesTo(command.item)) await guard.authorize(context, [command.item], caller);
  const result = await write(context, command, input.requestId, caller, 'registered');
  if (input.selfRegistered === true) linkRegistered(context, caller, [command.item], result);
  return {
    revision: result.revision,
    generation: result.generations[0] ?? result.revision,
    heartbeatIntervalMs: sharedInterval([command.item.ttlMs]),
    replaced: result.replaced?.reported[0],
  };
}

/**
 * Handles an HTTP heartbeat that carries the full instance. Registers the instance if its id is
 * unused, and updates it only if `ifGeneration` is current.
 */
export async function reregister(
  context: CallContext,
  input: RegisterInput,
  caller: Caller,
): Promise<MessageOf<'RegisterResponse'>> {
  try {
    return await register(context, input, caller);
  } catch (error) {
    const isAbsent = error instanceof RegistryError && error.condition === 'no_such_instance';
    if (input.ifGeneration === 0 || !isAbsent) throw error;
  }
  // If another client registers the id between the two calls, that client keeps it.
  const { instance } = input;
  const retry = { instance, requestId: '', ifGeneration: revision(0), ifAbsent: true };
  return register(context, retry, caller);
}

export async function registerBatch(
  context: CallContext,
  input: RegisterBatchInput,
  caller: Caller,
): Promise<MessageOf<'RegisterBatchResponse'>> {
  noteRegistrant(caller);
  const command = await context.node.slicer.run(parseRegisterBatch(input, context.limits));
  const guard = context.registrationGuard;
  const guarded = command.items.filter(guard.appliesTo);
  if (guarded.length > 0) await guard.authorize(context, guarded, caller);
  const result = await write(context, command, input.requestId, caller, 'registered');
  if (input.selfRegistered === true) linkRegistered(context, caller, command.items, result);
  return {
    revision: result.revision,
    generations: result.generations,
    heartbeatIntervalMs: sharedInterval(command.items.map(({ ttlMs }) => ttlMs)),
    replaced: result.replaced?.reported ?? [],
    replacedCount: result.replaced?.count ?? 0,
  };
}

function linkRegistered(
  context: CallContext,
  caller: Caller,
  items: readonly RegisterItem[],
  { generations }: ResultOf<'registered'>,
): void {
  for (const [position, { namespace, instanceId }] of items.entries()) {
    const generation = generations[position];
    if (generation) linkToCaller(context, caller, { namespace, instanceId, generation });
  }
}

export function deregister(
  context: CallContext,
  input: DeregisterInput,
  caller: Caller,
): Promise<MessageOf<'DeregisterResponse'>> {
  const command = {
    ...parseDeregister(input, context.limits),
    ...(input.keepLast && { isGuarded: true as const }),
  };
  const drainMs = parseDrain(input.drain, context.limits);
  return withDrain(context, { command, drainMs }, caller, () =>
    write(context, command, input.requestId, caller, 'deregistered'),
  );
}

export function setStatus(
  context: CallContext,
  input: SetStatusInput,
  caller: Caller,
): Promise<MessageOf<'SetStatusResponse'>> {
  const command = { ...parseSetStatus(input, context.limits), ...forceOf(input) };
  const drainMs = parseDrain(input.drain, context.limits);
  if (drainMs !== undefined) checkDrainable(command);
  // The next holder of a lease would inherit maintenance mode, so the holder resigns instead.
  const record = context.node.registry.get(command.namespace, command.instanceId);
  const isLease = record !== undefined && isElectionLease(record);
  // A drain must stay possible during a rolling upgrade, so the guard waits for its level.
  const isGuarded =
    input.keepLast === true && !isLease && context.node.registry.level >= GUARDED_DRAIN_LEVEL;
  const body =
    isLease && command.maintenance === true
      ? ({ ...command, maintenance: undefined, lifecycle: 'draining' } as const)
      : { ...command, ...(isGuarded && { isGuarded }) };
  return withDrain(context, { command: body, drainMs }, caller, async () => {
    const identity = {
      command: body,
      requestId: input.requestId,
      fingerprint: input.requestId && fingerprintOf(command),
    };
    const { result, principal } = await submitAsClient(context, identity, caller, (options) =>
      context.node.writes.execute(body, options),
    );
    if (result.kind !== 'statusSet') throw toError(result, principal);
    return result;
  });
}

export async function reportCheck(
  context: CallContext,
  input: InputOf<'ReportCheckRequest'> & { readonly updatesOutput?: boolean },
  caller: Caller,
): Promise<MessageOf<'ReportCheckResponse'>> {
  const report = parseReportCheck(input, context.limits);
  const updatesOutput = input.updatesOutput ?? hasNewReason(context, report);
  const command: ReportCheck = updatesOutput ? { ...report, updatesOutput } : report;
  const { result, principal } = await submit(context, command, '', caller);
  if (result.kind === 'statusSet') return { revision: result.revision };
  throw result.kind === 'notFound'
    ? noSuchCheck(context, command, principal)
    : toError(result, principal);
}

/** Whether a host agent's check still does not pass, with an output that is due to be stored. */
function hasNewReason({ node: { registry }, clock }: CallContext, report: ReportCheck): boolean {
  if (report.status === 'healthy') return false;
  const record = registry.get(report.namespace, report.instanceId);
  if (record === undefined || !findReportedCheck(record, LIVENESS_CHECK)) return false;
  const last = findReportedCheck(record, report.check)?.result;
  return last?.status === report.status && isOutputDue(last, report.output, clock.unixNow());
}

function noSuchCheck({ node }: CallContext, command: ReportCheck, principal: Principal): Error {
  const { namespace, instanceId, check } = command;
  const record = visibleRegistry(node.registry, viewOf(principal)).get(namespace, instanceId);
  if (record === undefined) return noSuchInstance();
  const isActive =
    record.health?.checks.some(({ name }) => name === check) && !findReportedCheck(record, check);
  const reported = record.health?.checks.filter(({ ttlMs }) => ttlMs !== undefined) ?? [];
  const names = reported.map(({ name }) => name).join(', ');
  const hint = names === '' ? '' : `; use one of its reported checks: ${names}`;
  return isActive === true
    ? new RegistryError('failedPrecondition', `check: ${check} is run by the cluster, not reported`)
    : new RegistryError(
        'notFound',
        `no such check: the instance has no check named ${check}${hint}`,
        { condition: 'no_such_check' },
      );
}

export const forceOf = ({ force }: { readonly force?: boolean }): { readonly force?: true } =>
  force ? { force } : {};

/** Submits the command. Resolves if the result has the expected `kind`, and otherwise rejects. */
async function write<Kind extends ApplyResult['kind']>(
  context: CallContext,
  command: CommandBody,
  requestId: string,
  caller: Caller,
  kind: Kind,
): Promise<ResultOf<Kind>> {
  const { result, principal } = await submit(context, command, requestId, caller);
  if (hasKind(result, kind)) return result;
  throw toError(result, principal);
}

export const submit = (
  context: CallContext,
  command: CommandBody,
  requestId: string,
  caller: Caller,
): ReturnType<typeof submitAsClient> =>
  submitAsClient(context, { command, requestId }, caller, (options) =>
    context.node.writes.execute(command, options),
  );

const hasKind = <Kind extends ApplyResult['kind']>(
  result: ApplyResult,
  kind: Kind,
): result is ResultOf<Kind> => result.kind === kind;

/**
 * Converts a rejection by the state machine to an error. Rejections are deduplicated by request_id
 * like any other result.
 */
export function toError(result: ApplyResult, principal: Principal): Error {
  const isDenial = result.kind === 'unknownCaller' || result.kind === 'denied';
  return isDenial ? accessDenied(result, principal) : rejectionError(result, viewOf(principal));
}
