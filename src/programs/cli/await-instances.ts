// `rollcall instances --wait`: the step of a deployment that waits until callers can use an instance.
import { ClientError, fetchAllPages, type RegistryClient } from '../../client/index.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { printable } from '../../shared/lib/printable.ts';
import { durationText } from '../../shared/lib/time-text.ts';
import { conditionOf } from '../../shared/model/condition.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { ReadOptions } from '../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import type { Selector } from '../../shared/schema/gen/rollcall/v1/Selector.ts';
import { bestEffort } from './best-effort.ts';
import { type CliContext, CommandFailed } from './context.ts';
import { CLOSED_PORT_KEY } from './run/closed-port.ts';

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
  const { healthy_only: healthyOnly, statuses = [] } = query.selector;
  const mustWork = healthyOnly === true || statuses.join() === 'HEALTHY';
  let listed: readonly Instance__Output[] = [];
  for (;;) {
    const timeoutMs = Math.max(MIN_CALL_MS, untilMs - runtime.now());
    try {
      const { pages } = await fetchAllPages((page_token) =>
        client.listInstances({ ...query, page_token }, { timeoutMs }),
      );
      listed = pages.flatMap(({ instances }) => instances);
      if (listed.some((one) => !mustWork || doubtAbout(one) === undefined)) return;
    } catch (error) {
      const isTransient = error instanceof ClientError && error.fate !== 'final';
      if (!isTransient || runtime.now() >= untilMs) throw error;
    }
    if (runtime.now() >= untilMs) break;
    await runtime.sleep(Math.min(POLL_MS, untilMs - runtime.now()));
  }
  const doubts = listed.map((one) => `${one.instance_id} ${doubtAbout(one)}`);
  for (const line of [...(await explanationOf(client, query)), ...doubts])
    context.warn(printable(line));
  throw new CommandFailed(`no instance matched within ${durationText(waitMs)}`, EXIT.failed);
}

/** Why an instance that is listed as healthy may not serve. */
function doubtAbout(instance: Instance__Output): string | undefined {
  if (conditionOf(instance) === 'last_resort') return 'has failed, and is only a last resort.';
  if (!(CLOSED_PORT_KEY in instance.metadata)) return undefined;
  return `did not open port ${instance.port} before rollcall run registered it: correct --port, raise --port-wait, or add --check.`;
}

async function explanationOf(
  client: RegistryClient,
  { selector: { namespace = '', services: [service_name] = [] }, read }: Query,
): Promise<readonly string[]> {
  if (service_name === undefined || namespace === '*') return [];
  const response = await bestEffort(() => client.explain({ namespace, service_name, read }));
  return response ? [response.summary, ...response.reasons.map(({ sentence }) => sentence)] : [];
}
