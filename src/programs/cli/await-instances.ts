// `rollcall instances --wait`: the step of a deployment that waits until callers can use an instance.
import { ClientError, fetchAllPages, type RegistryClient } from '../../client/index.ts';
import { instanceAddress } from '../../shared/net/address/address.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { printable } from '../../shared/text/printable.ts';
import { durationText } from '../../shared/text/time-text.ts';
import { conditionOf } from '../../shared/model/health/condition.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { ReadOptions } from '../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import type { Selector } from '../../shared/schema/gen/rollcall/v1/Selector.ts';
import { bestEffort } from './best-effort.ts';
import { type CliContext, CommandFailed } from './context.ts';
import { serviceLines } from './output/explanation-lines.ts';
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
  let problems: readonly string[] = [];
  using _ = context.progress('waiting for an instance');
  for (;;) {
    try {
      const found = await findProblems(
        client,
        query,
        Math.max(MIN_CALL_MS, untilMs - runtime.now()),
      );
      if (found === undefined) return;
      problems = found;
    } catch (error) {
      const isTransient = error instanceof ClientError && error.fate !== 'final';
      if (!isTransient || runtime.now() >= untilMs) throw error;
    }
    if (runtime.now() >= untilMs) break;
    await runtime.sleep(Math.min(POLL_MS, untilMs - runtime.now()));
  }
  for (const line of [...(await explanationOf(client, query)), ...problems])
    context.warn(printable(line));
  throw new CommandFailed(`no instance matched within ${durationText(waitMs)}`, EXIT.failed);
}

/** Returns undefined if an instance matches, and otherwise what `explain` does not know. */
async function findProblems(
  client: RegistryClient,
  { selector, read }: Query,
  timeoutMs: number,
): Promise<readonly string[] | undefined> {
  const list = async (wanted: Selector): Promise<readonly Instance__Output[]> => {
    const { pages } = await fetchAllPages((page_token) =>
      client.listInstances({ selector: wanted, read, page_token }, { timeoutMs }),
    );
    return pages.flatMap(({ instances }) => instances);
  };
  const { namespace = '', services = [], version, healthy_only, statuses = [] } = selector;
  const matching = await list(selector);
  if (matching.length > 0 && !healthy_only && statuses.join() !== 'HEALTHY') return undefined;
  const all = services.length === 0 ? [] : await list({ namespace, services });
  if (matching.length === 0) {
    const versions = new Set(all.map((one) => one.version || 'none'));
    if (!version || versions.has(version) || versions.size === 0) return [];
    const remedy = 'check that its program is running, and opens the port that it registers';
    return [`Version ${version} is not registered, only ${[...versions].join(', ')}: ${remedy}.`];
  }
  const ids = new Set(matching.map((one) => one.instance_id));
  const others = all.filter((one) => !ids.has(one.instance_id) && conditionOf(one) === 'healthy');
  const owners = new Map(others.map((one) => [instanceAddress(one), one.instance_id]));
  const doubts = matching.flatMap((one) => doubtAbout(one, owners) ?? []);
  return doubts.length < matching.length ? undefined : doubts;
}

/** Why an instance that is listed as healthy may not serve. `owners` has the others, by address. */
function doubtAbout(
  instance: Instance__Output,
  owners: ReadonlyMap<string, string>,
): string | undefined {
  const { instance_id: id, port, metadata } = instance;
  if (conditionOf(instance) === 'last_resort')
    return `${id} has failed, and is only a last resort.`;
  if (CLOSED_PORT_KEY in metadata)
    return `${id} did not open port ${port} before rollcall run registered it: correct --port, raise --port-wait, or add --check.`;
  const owner = port === 0 ? undefined : owners.get(instanceAddress(instance));
  return (
    owner &&
    `${id} has the address of ${owner}, which may be the one that responds: give it its own port, or deregister ${owner}.`
  );
}

async function explanationOf(
  client: RegistryClient,
  { selector: { namespace = '', services: [service_name] = [] }, read }: Query,
): Promise<readonly string[]> {
  if (service_name === undefined || namespace === '*') return [];
  const response = await bestEffort(() => client.explain({ namespace, service_name, read }));
  return response ? serviceLines(client, { namespace, read }, service_name, response) : [];
}
