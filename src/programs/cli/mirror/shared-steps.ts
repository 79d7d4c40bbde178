// What the commands for all mirror sources have in common.
import { hostname } from 'node:os';
import { jsonText } from '../../../shared/text/json-text.ts';
import { plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import type { Plan } from '../../../integrations/mirror/dry-run.ts';
import type { CliContext } from '../context.ts';
import { formatTable } from '../output/table.ts';

/** Identifies this process among all mirror processes. */
export const processName = (context: CliContext): string =>
  `${encodeURIComponent(hostname())}/${process.pid}/${context.randomHex(4)}`;

export function printPlan(plan: Plan, json: boolean, context: CliContext): void {
  if (json) return context.print(jsonText(plan));
  const { changes, skipped } = plan;
  const rows = changes.map((one) => [one.action, one.namespace, one.service_name, one.instance_id]);
  if (rows.length > 0) context.print(formatTable(['action', 'namespace', 'service', 'id'], rows));
  for (const problem of skipped) context.warn(printable(`skipped ${problem}`));
  context.warn(`dry run: ${plural(changes.length, 'change')}, ${skipped.length} skipped`);
}
