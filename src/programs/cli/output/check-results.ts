// Formats health check results for display.
import { type RegistryClient, runBounded } from '../../../client/index.ts';
import { checkTitle } from '../../../shared/model/health/condition.ts';
import type { CheckResult__Output } from '../../../shared/schema/gen/rollcall/v1/CheckResult.ts';
import type { HealthCheck__Output } from '../../../shared/schema/gen/rollcall/v1/HealthCheck.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';

/** Formats a result: status, time of the last change, checking node and output. */
export function checkText(result: CheckResult__Output): string {
  const { status, output, since_ms: since, node_id: nodeId } = result;
  const name = checkTitle(result.name);
  if (status === 'STARTING') return `${name}: no result yet`;
  const why = output === '' ? '' : `: ${output}`;
  const time = new Date(Number(since)).toISOString();
  const state = result.warning ? 'warning' : status.toLowerCase();
  // No node has checked an initial or reported status.
  const checkedBy = nodeId === '' ? '' : `, checked by ${nodeId}`;
  return `${name}: ${state} since ${time}${checkedBy}${why}${result.body ? ` ${result.body}` : ''}`;
}

/**
 * List responses omit check results, so each instance that is out of rotation or may have a
 * warning is fetched separately, up to this many.
 */
const MAX_LOOKUPS = 100;
const CONCURRENCY = 10;

/** An instance without checks has a result while its agent is in maintenance mode. */
const hasResults = ({ checks, origin, status, maintenance }: Instance__Output): boolean =>
  checks.length > 0 || (Boolean(origin?.agent) && status === 'UNHEALTHY' && !maintenance);

/** True if the check can have the status `warning`, with which its instance stays healthy. */
const canWarn = ({ reported, http, initial_status: initial }: HealthCheck__Output): boolean =>
  Boolean(reported) || Boolean(http?.warning_statuses) || initial === 'WARNING';

/** Returns the cells of the checks column, or undefined if no instance has checks. */
export async function checkCells(
  client: Pick<RegistryClient, 'getInstance'>,
  instances: readonly Instance__Output[],
  revision: string,
): Promise<readonly string[] | undefined> {
  if (!instances.some(hasResults)) return undefined;
  const cells = new Map<Instance__Output, string>();
  const unclear = new Set([
    ...instances.filter(
      (one) => hasResults(one) && (one.status !== 'HEALTHY' || one.condition === 'last_resort'),
    ),
    ...instances.filter((one) => one.checks.some(canWarn)),
  ]);
  // A failed lookup, as of an instance that was removed meanwhile, leaves its cell unresolved.
  await runBounded([...unclear].slice(0, MAX_LOOKUPS), CONCURRENCY, async (instance) => {
    const { namespace, instance_id } = instance;
    // At least as recent as the list, whichever node responds.
    const read = { consistency: 'STALE', min_revision: revision } as const;
    const { checks } = await client.getInstance({ namespace, instance_id, read });
    const reasons = checks.filter(({ status, warning }) => status !== 'HEALTHY' || warning);
    cells.set(instance, reasons.map(checkText).join('; ') || 'pass');
  });
  return instances.map((instance) => {
    if (!hasResults(instance)) return '';
    if (!unclear.has(instance)) return 'pass';
    return cells.get(instance) ?? `see rollcall get ${instance.instance_id}`;
  });
}
