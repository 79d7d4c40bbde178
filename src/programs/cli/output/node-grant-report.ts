// What `status` reports about the stored nodes and grants whose meaning has changed since 0.4.0
// (ADR 0083).
import { isIP } from 'node:net';
import { fetchAllPages, type RegistryClient } from '../../../client/index.ts';
import { parseDetails } from '../../../shared/model/consul/details.ts';
import { agentOfNode } from '../../../shared/model/consul/names.ts';
import { coversName } from '../../../shared/model/name-pattern.ts';
import { NODE_ID_PREFIX, NODE_SERVICE } from '../../../shared/model/stored-node.ts';
import type { Grant__Output as Grant } from '../../../shared/schema/gen/rollcall/v1/Grant.ts';
import type { Instance__Output as Instance } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import { bestEffort } from '../best-effort.ts';

/** Nodes send rules in canonical form. Parsing them would fail on a later version's permissions. */
const REGISTER_RULE = /^(?:[^:]*,)?(?:all|register)(?:,[^:]*)?:([^/]+)(?:\/(.+))?$/;
const MAX_LISTED = 10;

/** The service patterns that the grant may register in the namespace, or in any. */
const patternsOf = ({ allow }: Grant, namespace?: string): readonly string[] =>
  allow.flatMap((rule) => {
    const [, scope, service = '*'] = REGISTER_RULE.exec(rule) ?? [];
    return scope && (namespace === undefined || coversName(scope, namespace)) ? service : [];
  });

const matchesNodes = (pattern: string): boolean =>
  pattern !== '*' && coversName(pattern, NODE_SERVICE);

/** How a grant that may not register every service names all nodes, if it does. */
function nodeRuleOf(grant: Grant, namespace: string): 'exact' | 'prefix' | undefined {
  const patterns = patternsOf(grant, namespace);
  if (patterns.includes('*') || !patterns.some(matchesNodes)) return undefined;
  if (patterns.includes(NODE_SERVICE)) return 'exact';
  return patterns.some((one) => one.startsWith(NODE_ID_PREFIX)) ? undefined : 'prefix';
}

function nameWithoutAuthor({ origin }: Instance): readonly string[] {
  if (origin === null || isIP(origin.agent) === 0) return [];
  const { node, nameFor } = parseDetails(origin) ?? {};
  if (!node?.name || nameFor !== undefined || agentOfNode(node.name) === origin.agent) return [];
  return [`${node.name} at ${origin.agent}`];
}

const listOf = (names: readonly string[]): string =>
  names.slice(0, MAX_LISTED).join(', ') +
  (names.length > MAX_LISTED ? ` and ${names.length - MAX_LISTED} more` : '');

/** Reads the nodes only if a grant can be affected. */
export async function nodeGrantReport(
  client: RegistryClient,
  grants: readonly Grant[],
): Promise<readonly string[]> {
  const candidates = grants.filter((grant) => patternsOf(grant).some(matchesNodes));
  if (candidates.length === 0) return [];
  const selector = { namespace: '*', services: [NODE_SERVICE] };
  const read = { consistency: 'STALE' } as const;
  const list = await bestEffort(() =>
    fetchAllPages((page_token) => client.listInstances({ selector, read, page_token })),
  );
  const nodes = list?.pages.flatMap(({ instances }) => instances) ?? [];
  return [...new Set(nodes.map(({ namespace }) => namespace))].flatMap((namespace) => {
    const grantsWith = (kind: 'exact' | 'prefix'): string =>
      listOf(candidates.flatMap((one) => (nodeRuleOf(one, namespace) === kind ? one.name : [])));
    const [authors, prefixed] = [grantsWith('exact'), grantsWith('prefix')];
    const names = listOf(
      nodes.filter((one) => one.namespace === namespace).flatMap(nameWithoutAuthor),
    );
    return [
      authors &&
        names &&
        `note: other grants (${authors}) may have named these Consul nodes, so catalog/register from another host needs an Address: ${names}. To confirm a name, repeat its catalog/register?bind with register:${namespace}/*`,
      prefixed &&
        `note: a name prefix does not cover Consul nodes. If these grants write one, allow them register,deregister:${namespace}/${NODE_ID_PREFIX}ADDRESS: ${prefixed}`,
    ].filter(Boolean);
  });
}
