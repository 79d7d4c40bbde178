// Reads a node's final state for the checkers: a full linearizable list and its journal.
import { type ServiceError, status } from '@grpc/grpc-js';
import type { HistoryEntry__Output } from '../../../src/shared/schema/gen/rollcall/v1/HistoryEntry.ts';
import type { HistoryResponse__Output } from '../../../src/shared/schema/gen/rollcall/v1/HistoryResponse.ts';
import type { ListInstancesResponse__Output } from '../../../src/shared/schema/gen/rollcall/v1/ListInstancesResponse.ts';
import type { FinalList, JournalRecord } from '../checkers/history.ts';
import { callNode } from '../grpc-client.ts';
import { removeRecord } from '../checkers/instance-text.ts';
import { contentOf, putRecord } from '../grpc-records.ts';

export async function finalList(node: string, address: string): Promise<FinalList> {
  const instances = new Map<string, string>();
  let token = '';
  let revision = 0;
  do {
    const request = { selector: {}, page_size: 500, page_token: token };
    const page: ListInstancesResponse__Output = await callNode(
      address,
      10_000,
      'listInstances',
      request,
    );
    for (const instance of page.instances) {
      instances.set(instance.instance_id, contentOf(instance));
    }
    revision = Number(page.revision);
    token = page.next_page_token;
  } while (token !== '');
  return { node, revision, instances, ...(await journalOf(address)) };
}

/** Returns nothing if the cluster has no journal yet or the build does not support one. */
async function journalOf(address: string): Promise<Pick<FinalList, 'journal'>> {
  const newestFirst: JournalRecord[] = [];
  let token = '';
  do {
    const request = { namespace: '*', page_size: 1000, page_token: token };
    let page: HistoryResponse__Output;
    try {
      page = await callNode(address, 10_000, 'history', request);
    } catch (error) {
      if ((error as Partial<ServiceError>).code === status.UNIMPLEMENTED) return {};
      throw error;
    }
    newestFirst.push(...page.entries.flatMap(recordEntry));
    token = page.next_page_token;
  } while (token !== '');
  return { journal: newestFirst.toReversed() };
}

function recordEntry(entry: HistoryEntry__Output): readonly JournalRecord[] {
  const { actor, from, reason, change } = entry;
  const instance = change?.instance ?? undefined;
  if (instance === undefined) return [];
  const by = { revision: Number(entry.revision), actor, from };
  if (change?.kind !== 'REMOVE') return [{ ...putRecord(instance, reason), ...by }];
  return [{ ...removeRecord(instance.instance_id, reason), ...by, was: contentOf(instance) }];
}
