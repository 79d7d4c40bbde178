// The Explain handler: authorizes the client and gathers evidence of why an instance is or is not
// listed.
import { teamOf } from '../../shared/scheduling/fair-limit.ts';
import { isCopyId } from '../../shared/model/routing/copy-id.ts';
import { MAX_LABEL_BYTES } from '../../shared/model/values/label.ts';
import { invalidArgument, RegistryError } from '../../shared/model/protocol/registry-error.ts';
import {
  type ExplainSources,
  explainInstance,
  explainService,
} from '../../core/explain/explanation.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { authorizeRead, viewOf } from '../auth/principal.ts';
import { electionProblemsOf } from './elections.ts';
import { readOptions } from './lists.ts';
import type { InputOf } from '../validation/request-types.ts';
import { parseCurrentRead } from '../validation/request.ts';
import { checkText, parseNamespace } from '../../shared/model/values/text.ts';
import { runQuery } from './run-query.ts';

export async function explain(
  context: CallContext,
  input: InputOf<'ExplainRequest'>,
  caller: Caller,
): Promise<MessageOf<'ExplainResponse'>> {
  const { instanceId, serviceName } = input;
  if (instanceId === '' && serviceName === '') {
    throw invalidArgument('instance_id', 'is missing: set either instance_id or service_name');
  }
  if (instanceId !== '' && serviceName !== '') {
    throw invalidArgument('service_name', 'conflicts with instance_id: set only one of them');
  }
  const { limits, node, clock } = context;
  const namespace = parseNamespace('namespace', input.namespace, limits.labelBytes);
  // Syntax is not validated: an invalid name matches nothing, and the response suggests similar
  // names.
  // The id of a copy is its original's id plus `@SERVICE`.
  const suffixBytes = isCopyId(instanceId) ? 1 + MAX_LABEL_BYTES : 0;
  checkText('instance_id', instanceId, limits.instanceIdBytes + suffixBytes);
  checkText('service_name', serviceName, limits.labelBytes);
  const { principal } = await authorizeRead(
    context,
    readOptions(parseCurrentRead(input.read), caller),
    caller,
  );
  const view = viewOf(principal);
  const team = teamOf(principal.grant);
  const sources: ExplainSources = {
    registry: node.registry,
    view,
    nowMs: clock.unixNow(),
    run: (steps) => runQuery(context, caller, steps),
    async changes(query, limit) {
      try {
        return (await node.history({ ...query, sinceMs: 0, view }, Infinity, limit, team)).changes;
      } catch (error) {
        // The explanation is still useful without the journal.
        if (error instanceof RegistryError) return [];
        throw error;
      }
    },
    heartbeatMs: (ns, id) => node.lastHeartbeat(ns, id, caller.shortWaitOptions),
    checkOverdueMs: (record) => node.checkOverdueMs(record),
  };
  if (instanceId !== '') {
    const explanation = await explainInstance(sources, namespace, instanceId);
    return { ...explanation, electionProblems: [] };
  }
  const electionProblems = electionProblemsOf(node, view, namespace, serviceName);
  const explanation = await explainService(sources, namespace, serviceName);
  const summary = electionProblems.reduce(
    (text, { sentence }) => `${text}${/[.?]$/.test(text) ? '' : '.'} ${sentence}.`,
    explanation.summary,
  );
  return { ...explanation, summary, electionProblems };
}
