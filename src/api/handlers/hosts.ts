// The reads with which host maintenance finds the instances of one machine (docs/design/health.md).
import { canonicalIp } from '../../shared/model/routing/endpoint.ts';
import { teamOf } from '../../shared/scheduling/fair-limit.ts';
import { mapInSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import { decodePageToken, encodePageToken } from '../../core/ports/page-token.ts';
import { digestOf } from '../../core/ports/watch-token.ts';
import {
  canSee,
  canSeeAllIn,
  cursorFrom,
  insert,
  instanceHash,
  type ListPosition,
  selectAll,
  sortedList,
} from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { defined } from '../../shared/lib/assert.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { authorizeRead, type Principal, viewOf } from '../auth/principal.ts';
import { parseCurrentRead } from '../validation/request.ts';
import type { InputOf } from '../validation/request-types.ts';
import { countFitting, readOptions } from './lists.ts';
import { runQuery } from './run-query.ts';

const MAX_NAMES_PER_PAGE = 10_000;
/** Size allowances for the tag and length of a name, and for the other fields of a page. */
const NAME_PREFIX_BYTES = 3;
const PAGE_META_BYTES = 2048;
const INSTANCE_PAGE = { count: 1000, bytes: Infinity };

export async function listHostNames(
  context: CallContext,
  { withPastMaintenance, pageToken, read }: InputOf<'ListHostNamesRequest'>,
  caller: Caller,
): Promise<MessageOf<'ListHostNamesResponse'>> {
  const { node, limits } = context;
  const { principal } = await authorizeRead(
    context,
    readOptions(parseCurrentRead(read), caller),
    caller,
  );
  const view = viewOf(principal);
  const scope = { clusterUuid: node.status().clusterUuid, selectorDigest: digestOf('host names') };
  const [after = ''] = pageToken === '' ? [] : decodePageToken(pageToken, scope, 1).position;
  const { revision } = node.registry;
  const seen = new Set<string>();
  const sorted = sortedList((name: string) => name);
  const visit = (name: string): void => {
    if (name <= after || seen.has(name) || canonicalIp(name) !== undefined) return;
    seen.add(name);
    insert(sorted, name);
  };
  // The catalogue comes first, so that an instance that is removed meanwhile is in the journal.
  await runQuery(context, caller, node.registry.visitMachineNames(view, visit));
  const blocks = withPastMaintenance ? await node.pastMaintenance(teamOf(principal.grant)) : [];
  await node.slicer.run(
    mapInSteps(blocks, (block) => {
      for (const { namespace, machineNames } of block)
        if (canSeeAllIn(view, namespace)) for (const name of machineNames) visit(name);
    }),
  );
  const next = cursorFrom(sorted, undefined, false);
  const first = Array.from({ length: Math.min(seen.size, MAX_NAMES_PER_PAGE) }, () => next() ?? '');
  const sizes = first.map((name) => Buffer.byteLength(name) + NAME_PREFIX_BYTES);
  const names = first.slice(0, countFitting(sizes, limits.messageOutBytes - PAGE_META_BYTES));
  const position = names.slice(-1);
  const nextPageToken =
    names.length < seen.size ? encodePageToken(scope, { revision, position }) : '';
  return { revision, names, nextPageToken };
}

/** The `instanceHash` of each visible instance that is or was in maintenance mode on the hosts. */
export async function maintainedOn(
  context: CallContext,
  { namespace, hosts }: { readonly namespace: string; readonly hosts: readonly string[] },
  principal: Principal,
  caller: Caller,
): Promise<ReadonlySet<number>> {
  const { node } = context;
  const view = viewOf(principal);
  const selector = { ...selectAll(namespace), hosts, view };
  const hashes = new Set<number>();
  const pinned = defined(
    node.watches.pin(node.registry.revision, selector),
    'current revision must be pinnable',
  );
  function* addRegistered(): Steps<void> {
    let after: ListPosition | undefined;
    do {
      const page = yield* node.registry.at(pinned).list(selector, after, INSTANCE_PAGE);
      for (const { maintenance, instanceId } of page.records)
        if (maintenance) hashes.add(instanceHash(instanceId));
      after = page.more ? page.records.at(-1) : undefined;
      yield page.records.length;
    } while (after !== undefined);
  }
  await runQuery(context, caller, addRegistered());
  await node.slicer.run(
    mapInSteps(await node.pastMaintenance(teamOf(principal.grant)), (block) => {
      for (const one of block) {
        const isOnHost = one.machineNames.some((name) => hosts.includes(name));
        const isInScope = namespace === '*' || one.namespace === namespace;
        if (isOnHost && isInScope && canSee(view, one.namespace, one.serviceName))
          hashes.add(one.instanceHash);
      }
    }),
  );
  return hashes;
}
