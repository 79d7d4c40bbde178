// Formats health check results for display.
import type { RegistryClient } from '../../client/index.ts';
import type { CheckResult__Output } from '../../schema/gen/rollcall/v1/CheckResult.ts';
import type { Instance__Output } from '../../schema/gen/rollcall/v1/Instance.ts';

/** Formats a result: status, time of the last change, checking node and output. */
export function checkText(result: CheckResult__Output): string {
  const { name, status, output, since_ms: since, node_id: nodeId } = result;
  if (status === 'STARTING') return `${name}: no result yet`;
  const why = output === '' ? '' : `: ${output}`;
  const time = new Date(Number(since)).toISOString();
  const state = result.warning ? 'warning' : status.toLowerCase();
  // No node has checked an initial or reported status.
  const checkedBy = nodeId === '' ? '' : `, checked by ${nodeId}`;
  return `${name}: ${state} since ${time}${checkedBy}${why}`;
}

/**
 * List responses omit check results, so each instance that is out of rotation is fetched
 * separately, up to this many.
 */
const MAX_LOOKUPS = 100;
const CONCURRENCY = 10;

/** An instance without checks has a result while its agent is in maintenance mode. */
const hasResults = ({ checks, origin, status, maintenance }: Instance__Output): boolean =>
  checks.length > 0 || (Boolean(origin?.agent) && status === 'UNHEALTHY' && !maintenance);

/** Returns the cells of the checks column, or undefined if no instance has checks. */
export async function checkCells(
  client: Pick<RegistryClient, 'getInstance'>,
  instances: readonly Instance__Output[],
  revision: string,
): Promise<readonly string[] | undefined> {
  if (!instances.some(hasResults)) return undefined;
  const cells = new Map<Instance__Output, string>();
  const down = instances.filter((one) => hasResults(one) && one.status !== 'HEALTHY');
  for (let from = 0; from < Math.min(down.length, MAX_LOOKUPS); from += CONCURRENCY) {
    const batch = down.slice(from, from + CONCURRENCY);
    const responses = await Promise.all(
      batch.map(({ namespace, instance_id }) =>
        // At least as recent as the list, whichever node responds.
        client.getInstance({
          namespace,
          instance_id,
          read: { consistency: 'STALE', min_revision: revision },
        }),
      ),
    );
    for (const [at, instance] of batch.entries()) {
      const found = responses[at]?.checks ?? [];
      const reasons = found.filter(({ status }) => status !== 'HEALTHY').map(checkText);
      cells.set(instance, reasons.join('; ') || 'pass');
    }
  }
  return instances.map((instance) => {
    if (!hasResults(instance)) return '';
    if (instance.status === 'HEALTHY') return 'pass';
    return cells.get(instance) ?? `see rollcall get ${instance.instance_id}`;
  });
}
