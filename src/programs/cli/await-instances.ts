// `rollcall instances --wait`: the step of a deployment that waits until callers can use an instance.
import { ClientError, fetchAllPages, type RegistryClient } from '../../client/index.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { printable } from '../../shared/lib/printable.ts';
import { durationText } from '../../shared/lib/time-text.ts';
import { conditionOf } from '../../shared/model/condition.ts';
import type { ReadOptions } from '../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import type { Selector } from '../../shared/schema/gen/rollcall/v1/Selector.ts';
import { bestEffort } from './best-effort.ts';
import { type CliContext, CommandFailed } from './context.ts';

interface Query {
  readonly selector: Selector;
  readonly read: ReadOptions;
}

const POLL_MS = 200;
/** The least time that a poll gets, also at the end of the wait. */
const MIN_CALL_MS = 2000;

/**
 * Resolves once an instance matches, and outlasts an outage of the registry. After `waitMs`, prints
 * the explanation and throws CommandFailed.
 */
export async function awaitInstances(
  client: RegistryClient,
  query: Query,
  waitMs: number,
  context: CliContext,
): Promise<void> {
  const { runtime } = context;
  const untilMs = runtime.now() + waitMs;
  for (;;) {
    const timeoutMs = Math.max(MIN_CALL_MS, untilMs - runtime.now());
    try {
      if (await hasMatch(client, query, timeoutMs)) return;
    } catch (error) {
      const isTransient = error instanceof ClientError && error.fate !== 'final';
      if (!isTransient || runtime.now() >= untilMs) throw error;
    }
    if (runtime.now() >= untilMs) break;
    await runtime.sleep(Math.min(POLL_MS, untilMs - runtime.now()));
  }
  for (const line of await explanationOf(client, query)) context.warn(printable(line));
  throw new CommandFailed(`no instance matched within ${durationText(waitMs)}`, EXIT.failed);
}

/** A last resort is listed as healthy, but has failed. */
async function hasMatch(client: RegistryClient, query: Query, timeoutMs: number): Promise<boolean> {
  const { pages } = await fetchAllPages((page_token) =>
    client.listInstances({ ...query, page_token }, { timeoutMs }),
  );
  const { healthy_only: healthyOnly, statuses = [] } = query.selector;
  const mustWork = healthyOnly === true || statuses.join() === 'HEALTHY';
  return pages.some(({ instances }) =>
    instances.some((one) => !mustWork || conditionOf(one) !== 'last_resort'),
  );
}

async function explanationOf(
  client: RegistryClient,
  { selector: { namespace = '', services: [service_name] = [] }, read }: Query,
): Promise<readonly string[]> {
  if (service_name === undefined || namespace === '*') return [];
  const response = await bestEffort(() => client.explain({ namespace, service_name, read }));
  return response ? [response.summary, ...response.reasons.map(({ sentence }) => sentence)] : [];
}
