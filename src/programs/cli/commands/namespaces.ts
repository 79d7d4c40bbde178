// `rollcall namespaces`: a namespace exists as long as it has an instance, so the list is derived
// from the services.
import type { Command } from 'commander';
import type { ServiceSummary__Output } from '../../../shared/schema/gen/rollcall/v1/ServiceSummary.ts';
import type { CliContext } from '../context.ts';
import { listPages } from '../list-pages.ts';
import { addClientOptions } from '../options/client-options.ts';
import {
  consistencyOption,
  type ReadFlags,
  readOptions,
  withReadClient,
} from '../options/read-options.ts';
import { jsonLine } from '../output/json-output.ts';
import { formatTable } from '../output/table.ts';
import { withHealth } from '../service-health.ts';

const COLUMNS = ['namespace', 'services', 'healthy', 'total'] as const;

interface NamespaceSummary {
  readonly namespace: string;
  readonly services: number;
  readonly healthy: number;
  readonly total: number;
}

export function addNamespaces(program: Command, context: CliContext): void {
  const command = program
    .command('namespaces')
    .summary('list the namespaces that have instances')
    .addOption(consistencyOption());
  addClientOptions(command, { namespace: false }).action((flags: ReadFlags) =>
    withReadClient(flags, context, async (client) => {
      const { pages, last } = await listPages(context, 'services', (page_token) =>
        client.listServices({ namespace: '*', read: readOptions(flags), page_token }),
      );
      const services = pages.flatMap((page) => page.services);
      const namespaces = summarize(
        flags.json === true
          ? services
          : await withHealth(client, services, readOptions(flags), context),
      );
      const rows = namespaces.map((one) => COLUMNS.map((column) => one[column]));
      context.print(
        flags.json === true
          ? jsonLine({ revision: last.revision, namespaces, age_ms: last.age_ms })
          : formatTable(COLUMNS, rows),
      );
    }),
  );
}

function summarize(services: readonly ServiceSummary__Output[]): readonly NamespaceSummary[] {
  const byName = new Map<string, NamespaceSummary>();
  for (const { namespace, healthy, total } of services) {
    const sum = byName.get(namespace) ?? { services: 0, healthy: 0, total: 0 };
    byName.set(namespace, {
      namespace,
      services: sum.services + 1,
      healthy: sum.healthy + healthy,
      total: sum.total + total,
    });
  }
  return [...byName.values()];
}
