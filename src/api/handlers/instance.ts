// The GetInstance handler.
import type { Revision } from '../../shared/lib/ids.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import type { CallOptions, ReadOptions } from '../../core/ports/registry-node.ts';
import {
  noSuchInstanceAt,
  noSuchInstance,
  type InstanceRecord,
  redact,
  secretScope,
  canSeeInstance,
  visibleBody,
  visibleRegistry,
  withLastHeartbeat,
  withValidText,
} from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { authorizeRead, type Principal, viewOf } from '../auth/principal.ts';
import { readOptions } from './lists.ts';
import { pinRevision } from './pin-revision.ts';
import type { InputOf } from '../validation/request-types.ts';
import { parseRead } from '../validation/request.ts';
import { checkInstanceOrCopyId, parseNamespace } from '../../shared/model/values/text.ts';
import { runQuery } from './run-query.ts';

export async function getInstance(
  context: CallContext,
  input: InputOf<'GetInstanceRequest'>,
  caller: Caller,
): Promise<MessageOf<'GetInstanceResponse'>> {
  const { node, limits } = context;
  const { instanceId } = input;
  const namespace = parseNamespace('namespace', input.namespace, limits.labelBytes);
  checkInstanceOrCopyId('instance_id', instanceId, limits.instanceIdBytes);
  const read = parseRead(input.read);
  const options = readOptions(read, caller);
  const { atRevision: at } = input.read;
  if (at > 0) return getAtRevision(context, { namespace, instanceId, at }, options, caller);
  const { ageMs, principal } = await authorizeRead(context, options, caller);
  const stored = visibleRegistry(node.registry, viewOf(principal)).get(namespace, instanceId);
  const { revision } = node.registry;
  if (stored === undefined) throw noSuchInstance();
  const record = redact(stored, secretScope(principal.grant));
  const instance =
    read.consistency === 'linearizable'
      ? await withExactHeartbeat(context, record, caller.shortWaitOptions)
      : record.encoded;
  return {
    revision,
    ageMs,
    instance: withValidText(instance),
    checks: checkResults(record, principal),
  };
}

const NOT_CHECKED = {
  status: 'starting',
  output: '',
  body: '',
  sinceMs: 0,
  checkedAtMs: 0,
  nodeId: '',
} as const;

/** The result of each health check, in definition order. */
const checkResults = (
  record: InstanceRecord,
  { grant }: Principal,
): readonly MessageOf<'CheckResult'>[] =>
  (record.health?.checks ?? []).map(({ name, result = NOT_CHECKED }) => {
    const { status, body = '' } = result;
    return {
      name,
      ...result,
      body: visibleBody(body, record, grant),
      status: status === 'warning' ? 'healthy' : status,
      warning: status === 'warning',
    };
  });

/** Reads the instance at a past revision. */
async function getAtRevision(
  context: CallContext,
  {
    namespace,
    instanceId,
    at,
  }: { readonly namespace: string; readonly instanceId: string; readonly at: Revision },
  options: ReadOptions,
  caller: Caller,
): Promise<MessageOf<'GetInstanceResponse'>> {
  const { registry } = context.node;
  const target = {
    at,
    field: 'at_revision',
    scope: { namespace, services: [], instanceId },
  } as const;
  const { principal, pinned, ageMs } = await pinRevision(context, options, caller, target);
  function* read(): Steps<InstanceRecord | undefined> {
    const change = (yield* pinned.undoOverlay())?.changeOf({ namespace, instanceId });
    return change === undefined ? registry.get(namespace, instanceId) : change.before;
  }
  const record = await runQuery(context, caller, read());
  if (record === undefined || !canSeeInstance(viewOf(principal), record)) {
    throw noSuchInstanceAt(at);
  }
  const redacted = redact(record, secretScope(principal.grant));
  return {
    revision: at,
    ageMs,
    instance: withValidText(redacted.encoded),
    checks: checkResults(redacted, principal),
  };
}

/**
 * Encodes the instance with its exact last heartbeat time, which only the leader has, in memory.
 * Falls back to the stored time.
 */
async function withExactHeartbeat(
  { node }: CallContext,
  record: InstanceRecord,
  options: CallOptions,
): Promise<Uint8Array> {
  const { namespace, instanceId } = record;
  const unixMs = await node.lastHeartbeat(namespace, instanceId, options);
  return unixMs === undefined ? record.encoded : withLastHeartbeat(record, Math.floor(unixMs));
}
