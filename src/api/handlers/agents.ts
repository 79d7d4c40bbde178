// Handlers for the maintenance flags of agents.
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { decodePageToken, encodePageToken } from '../../core/ports/page-token.ts';
import { digestOf } from '../../core/ports/watch-token.ts';
import { AGENT_BATCH, canSeeAllIn, type SetAgentMaintenance } from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { authorizeRead, viewOf } from '../auth/principal.ts';
import { checkAgent } from '../../shared/model/instance/instance-rules.ts';
import { parseCurrentRead, parseNamespaceOrAll, parsePageSize } from '../validation/request.ts';
import { type InputOf } from '../validation/request-types.ts';
import { checkText, parseNamespace } from '../../shared/model/values/text.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { readOptions } from './lists.ts';
import { forceOf, submit, toError } from './registrations.ts';

const MAX_PAGE_SIZE = 100;

type Ended = MessageOf<'EndAgentMaintenanceResponse'>;

/**
 * Takes all present and future instances of an agent out of rotation, or ends that if `reason` is
 * undefined. Many instances take several log entries; after a failure, repeat the call.
 */
export async function setAgentMaintenance(
  context: CallContext,
  input: Pick<SetAgentMaintenance, 'namespace' | 'agent' | 'reason'> & { readonly force?: boolean },
  caller: Caller,
): Promise<Ended> {
  const { limits } = context;
  const { agent, reason } = input;
  const namespace = parseNamespace('namespace', input.namespace, limits.labelBytes);
  checkAgent('agent', agent, limits);
  checkText('reason', reason ?? '', limits.reasonBytes);
  const command = { kind: 'setAgentMaintenance', namespace, agent, reason } as const;
  let batch = await writeBatch(context, { ...command, ...forceOf(input) }, caller);
  try {
    while (batch.count === AGENT_BATCH) {
      // Later batches follow the current flag, so that concurrent requests do not undo each other.
      batch = await writeBatch(context, { ...command, reason: undefined, keepsFlag: true }, caller);
    }
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error;
    const problem = `the change may have reached only some instances of the agent (${error.code})`;
    throw new RegistryError('outcomeUnknown', `${problem}: repeat the request`);
  }
  return { revision: batch.revision };
}

async function writeBatch(
  context: CallContext,
  command: SetAgentMaintenance,
  caller: Caller,
): Promise<Ended & { readonly count: number }> {
  const { result, principal } = await submit(context, command, '', caller);
  if (result.kind === 'updated') return result;
  if (result.kind !== 'tooManyInstances') throw toError(result, principal);
  const scope = result.namespace === undefined ? '' : ` in the namespace ${result.namespace}`;
  const problem = `too many agents in maintenance mode${scope}, limit ${result.limit}`;
  throw new RegistryError('resourceExhausted', `${problem}: see rollcall maintenance list`);
}

export const endAgentMaintenance = (
  context: CallContext,
  input: InputOf<'EndAgentMaintenanceRequest'>,
  caller: Caller,
): Promise<Ended> => setAgentMaintenance(context, { ...input, reason: undefined }, caller);

export async function listAgentMaintenance(
  context: CallContext,
  input: InputOf<'ListServicesRequest'>,
  caller: Caller,
): Promise<MessageOf<'ListAgentMaintenanceResponse'>> {
  const { node, limits } = context;
  const namespace = parseNamespaceOrAll('namespace', input.namespace, limits);
  const pageSize = Math.min(parsePageSize(input.pageSize, limits), MAX_PAGE_SIZE);
  const read = readOptions(parseCurrentRead(input.read), caller);
  const view = viewOf((await authorizeRead(context, read, caller)).principal);
  const scope = {
    clusterUuid: node.status().clusterUuid,
    selectorDigest: digestOf(JSON.stringify(['agents', namespace])),
  };
  const after = input.pageToken === '' ? [] : decodePageToken(input.pageToken, scope, 2).position;
  const { revision } = node.registry;
  const agents: MessageOf<'AgentMaintenance'>[] = [];
  for (const flag of node.registry.agents.inMaintenance(after[0], after[1])) {
    if (!['*', flag.namespace].includes(namespace) || !canSeeAllIn(view, flag.namespace)) continue;
    if (agents.push(flag) < pageSize) continue;
    const position = [flag.namespace, flag.agent];
    return { revision, agents, nextPageToken: encodePageToken(scope, { revision, position }) };
  }
  return { revision, agents, nextPageToken: '' };
}
