// `rollcall services`, `instances` and `get`. The list commands fetch all pages at a single
// revision.
import { instanceAddress } from '../../../shared/net/address/address.ts';
import { conditionLabel } from '../../../shared/model/health/condition.ts';
import { type LastInstance, lastInstanceText } from '../../../shared/model/health/outage.ts';
import {
  type ServiceCounts,
  serviceRank,
  serviceState,
} from '../../../shared/model/health/service-state.ts';
import { type Command, Option } from 'commander';
import type { CheckResult__Output } from '../../../shared/schema/gen/rollcall/v1/CheckResult.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import { type ServiceHealth, withHealth } from '../service-health.ts';
import { awaitInstances } from '../await-instances.ts';
import { fetchEmptyServices } from '../empty-services.ts';
import type { ServiceSummary__Output } from '../../../shared/schema/gen/rollcall/v1/ServiceSummary.ts';
import { checkCells, checkText } from '../output/check-results.ts';
import {
  addClientOptions,
  choiceArg,
  normalizeName,
  normalizeNames,
  collect,
  waitArg,
} from '../options/client-options.ts';
import { STATUSES } from '../../../core/registry/index.ts';
import type { Status } from '../../../shared/schema/gen/rollcall/v1/Status.ts';
import { metadataPair } from '../options/metadata-option.ts';
import { ID_HELP } from '../options/qualified-id.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { listPages } from '../list-pages.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { explainNotFound, warnOfEmptyList } from '../output/empty-list-hint.ts';
import { jsonLine } from '../output/json-output.ts';
import { revisionOption } from '../options/revision-option.ts';
import { formatColumns } from '../output/table.ts';
import { printable } from '../../../shared/text/printable.ts';
import { TEXT_FIELDS } from '../../../shared/model/instance/instance-fields.ts';
import {
  consistencyOption,
  type ReadFlags,
  readOptions,
  withReadClient,
} from '../options/read-options.ts';

interface InstancesFlags extends ReadFlags {
  readonly healthy?: true;
  readonly tag?: readonly string[];
  readonly zone?: string;
  readonly region?: string;
  readonly serviceVersion?: string;
  readonly meta?: readonly string[];
  readonly status?: readonly Status[];
  readonly wait?: number;
}

const MAX_WAIT_MS = 86_400_000;

export function addServices(program: Command, context: CliContext): void {
  const command = program
    .command('services')
    .summary('list services, outages first')
    .addOption(consistencyOption())
    .addOption(revisionOption());
  addClientOptions(command, { namespace: 'all' }).action(async (flags: ReadFlags) => {
    await withReadClient(flags, context, async (client) => {
      const result = await listPages(context, 'services', (page_token) =>
        client.listServices({
          namespace: flags.namespace ?? '',
          read: readOptions(flags),
          page_token,
        }),
      );
      const services = result.pages.flatMap((page) => page.services);
      const empty = await fetchEmptyServices(client, flags.namespace, readOptions(flags));
      // A service may have lost its last instance between the two calls.
      const listed = new Set(services.map(qualifiedName));
      const down = empty.services.filter((one) => !listed.has(qualifiedName(one)));
      if (empty.omitted > 0) context.warn(`${empty.omitted} more services have no instance.`);
      if (services.length + down.length === 0) {
        const { namespace = '' } = flags;
        const query = { namespace, service: undefined, read: readOptions(flags) };
        await warnOfEmptyList(client, query, context);
      }
      if (flags.json === true) {
        context.print(
          jsonLine({ ...result.last, services, ...(down.length > 0 && { empty_services: down }) }),
        );
        return;
      }
      const rows = [
        ...(await withHealth(client, services, readOptions(flags), context)),
        ...down.map((one) => ({ ...NO_INSTANCES, ...one })),
      ];
      context.print(serviceTable(rows, flags, context.runtime.unixNow()));
    });
  });
}

const qualifiedName = (one: Pick<ServiceRow, 'namespace' | 'service_name'>): string =>
  `${one.namespace}/${one.service_name}`;

const NO_INSTANCES = {
  healthy: 0,
  total: 0,
  lastResorts: 0,
  failing: 0,
  cause: '',
  tags: [],
  revision: '',
  virtual_address: '',
  virtual_port: 0,
  virtual_ports: {},
};

interface ServiceRow extends ServiceHealth {
  readonly last_instance?: LastInstance;
}

const countsOf = (one: ServiceRow): ServiceCounts => ({
  ...one,
  failing: one.failing ?? one.lastResorts,
  last: one.last_instance,
});

function stateText(one: ServiceRow): string {
  const state = serviceState(countsOf(one));
  // Without a diagnosis, the other instances may be failing or not.
  if (state === 'healthy' && one.failing === undefined && one.healthy < one.total) return '';
  return state === 'down' && one.lastResorts > 0 ? `${state}, last resort` : state;
}

function serviceTable(rows: readonly ServiceRow[], flags: ReadFlags, nowMs: number): string {
  const services = rows.toSorted((a, b) => serviceRank(countsOf(a)) - serviceRank(countsOf(b)));
  return formatColumns(services, [
    ['namespace', (one) => one.namespace, flags.namespace === '*'],
    ['service', (one) => one.service_name],
    ['healthy', (one) => one.healthy],
    ['total', (one) => one.total],
    ['virtual address', virtualAddress],
    ['tags', (one) => one.tags.join(',')],
    ['revision', (one) => one.revision],
    ['named ports', (one) => formatPairs(one.virtual_ports, ','), flags.wide === true],
    [
      'state',
      stateText,
      services.some((one) => one.cause || !['', 'healthy'].includes(stateText(one))),
    ],
    ['cause', (one) => one.cause, services.some((one) => one.cause)],
    [
      'last instance',
      (one) => lastInstanceText(one.last_instance, nowMs),
      services.some((one) => one.last_instance),
    ],
  ]);
}

const virtualAddress = ({
  virtual_address: host,
  virtual_port: port,
}: ServiceSummary__Output): string => (host === '' || port === 0 ? host : `${host}:${port}`);

const statusesArg = (text: string, previous: readonly Status[] = []): readonly Status[] => [
  ...previous,
  ...normalizeNames(text).map((word) => choiceArg(STATUSES)(word).toUpperCase() as Status),
];

const selectorOf = (service: string | undefined, flags: InstancesFlags) => ({
  namespace: flags.namespace ?? '',
  services: service === undefined ? [] : [service],
  healthy_only: flags.healthy === true,
  tags: [...(flags.tag ?? [])],
  zone: flags.zone ?? '',
  region: flags.region ?? '',
  version: flags.serviceVersion ?? '',
  metadata: Object.fromEntries(flags.meta?.map(metadataPair) ?? []),
  statuses: [...(flags.status ?? [])],
});

export function addInstances(program: Command, context: CliContext): void {
  const command = program
    .command('instances')
    .summary('list the instances of a service, or of all services')
    .argument('[service]', 'service name (default: all)', normalizeName)
    .option('--healthy', 'only instances that can receive traffic')
    .option('--tag <tag>', 'filter by tag; may be repeated', collect)
    .option('--zone <zone>', 'filter by zone')
    .option('--region <region>', 'filter by region')
    .option('--service-version <version>', 'filter by version; also --version')
    .option('--meta <key=value>', 'filter by metadata; may be repeated', collect)
    .option('--status <list>', `filter by status: ${STATUSES.join(', ')}`, statusesArg)
    .addOption(
      new Option(
        '--wait <time>',
        'wait up to this long until an instance matches; otherwise explain why none does, and exit with 1',
      )
        .argParser(waitArg(MAX_WAIT_MS))
        .conflicts('atRevision'),
    )
    .addOption(consistencyOption())
    .addOption(revisionOption());
  addClientOptions(command, { namespace: 'all' }).action(
    async (service: string | undefined, flags: InstancesFlags) => {
      const selector = selectorOf(service, flags);
      await withReadClient(flags, context, async (client) => {
        if (flags.wait !== undefined)
          await awaitInstances(client, { selector, read: readOptions(flags) }, flags.wait, context);
        const result = await listPages(context, 'instances', (page_token) =>
          client.listInstances({ selector, read: readOptions(flags), page_token }),
        );
        const instances = result.pages.flatMap((page) => page.instances);
        if (instances.length === 0 && !result.last.all_unhealthy) {
          const { namespace, tags, zone } = selector;
          // The hint knows only these two filters, and must not blame them for another.
          const isKnown =
            (flags.region ?? flags.serviceVersion ?? flags.meta ?? flags.status) === undefined;
          const query = {
            namespace,
            service,
            read: readOptions(flags),
            ...(isKnown && { tags, zone }),
          };
          await warnOfEmptyList(client, query, context);
        }
        if (flags.json === true) {
          context.print(jsonLine({ ...result.last, instances }));
          return;
        }
        // Check results are available only for the current revision.
        const isCurrent = flags.atRevision === undefined;
        const checkColumn = isCurrent
          ? await checkCells(client, instances, result.last.revision)
          : undefined;
        context.print(instanceTable(instances, checkColumn, flags));
        if (result.last.all_unhealthy) {
          context.warn('Instances match, but none of them is healthy.');
        }
      });
    },
  );
}

export function addGet(program: Command, context: CliContext): void {
  const command = program
    .command('get')
    .summary('show one instance')
    .argument('<id>', ID_HELP, normalizeName)
    .addOption(consistencyOption())
    .addOption(revisionOption());
  addClientOptions(command, { namespace: true }).action(async (id: string, flags: ReadFlags) => {
    await withReadClient(flags, context, async (client) => {
      const target = { namespace: flags.namespace ?? '', instance_id: id };
      const result = await explainNotFound(
        client,
        target,
        client.getInstance({ ...target, read: readOptions(flags) }),
      );
      if (result.instance === null) throw new CommandFailed(`${id}: no such instance`, EXIT.failed);
      context.print(
        flags.json === true ? jsonLine(result) : instanceDetails(result.instance, result.checks),
      );
    });
  });
}

/** `checkColumn` holds the check results of each instance. */
function instanceTable(
  instances: readonly Instance__Output[],
  checkColumn: readonly string[] | undefined,
  flags: ReadFlags,
): string {
  const isWide = flags.wide === true;
  return formatColumns(instances, [
    ['namespace', (one) => one.namespace, flags.namespace === '*'],
    ['service', (one) => one.service_name],
    ['id', (one) => one.instance_id],
    ['address', instanceAddress],
    ['status', statusText],
    ['version', (one) => one.version],
    ['zone', (one) => one.zone],
    ['weight', weightText],
    ['tags', (one) => one.tags.join(',')],
    ['generation', (one) => one.generation],
    ['region', (one) => one.region, isWide],
    ['registered', (one) => isoTime(one.registered_at_ms), isWide],
    ['origin', originText, isWide],
    ['named ports', (one) => formatPairs(one.ports, ','), isWide],
    ['metadata', (one) => formatPairs(one.metadata, ','), isWide],
    ['checks', (_one, position) => checkColumn?.[position] ?? '', checkColumn !== undefined],
  ]);
}

export function statusText(instance: Instance__Output): string {
  const status = instance.status.toLowerCase();
  if (instance.status === 'STATUS_UNSPECIFIED') return status;
  const label = conditionLabel(instance);
  return label === status || label === 'standby' ? label : `${status} (${label})`;
}

const weightText = ({ weight, registered_weight: registered }: Instance__Output): string =>
  registered === 0 ? String(weight) : `${weight} (registered ${registered})`;

function ttlText({ ttl_ms: ms, permanent }: Instance__Output): string {
  if (ms > 0) return `${ms} ms`;
  return permanent ? 'none (permanent)' : 'none (health checks only)';
}

const originText = ({ origin }: Instance__Output): string =>
  origin?.agent ? `${origin.source}, agent ${origin.agent}` : (origin?.source ?? '');

/** The settings that explain a check's result, in parentheses; '' if it has none. */
function settingsText({ checks }: Instance__Output, { name }: CheckResult__Output): string {
  const {
    reported,
    address,
    deregister_after_ms: afterMs,
  } = checks.find((check) => check.name === name) ?? {};
  const parts = [
    reported && 'reported',
    reported?.ttl_ms && `ttl ${reported.ttl_ms} ms`,
    address && `probes ${address}`,
    afterMs && `removed after ${afterMs} ms of failure`,
  ].filter(Boolean);
  return parts.length === 0 ? '' : ` (${parts.join(', ')})`;
}

const isoTime = (milliseconds: string): string => new Date(Number(milliseconds)).toISOString();

const formatPairs = (map: Readonly<Record<string, string | number>>, separator = ' '): string =>
  Object.entries(map)
    .map(([key, value]) => `${key}=${value}`)
    .join(separator);

const removalText = (ms: number): string => (ms === 0 ? '' : `${ms} ms of failed checks`);

function instanceDetails(
  instance: Instance__Output,
  checks: readonly CheckResult__Output[],
): string {
  const isCopy = instance.copy_of !== '';
  const lines: readonly (readonly [string, string])[] = [
    ['id', instance.instance_id],
    ['copy of', instance.copy_of],
    ['origin', originText(instance)],
    ['service', instance.service_name],
    ['namespace', instance.namespace],
    ['address', instanceAddress(instance)],
    ['ports', formatPairs(instance.ports)],
    ['status', statusText(instance)],
    ['lifecycle', instance.lifecycle.toLowerCase()],
    ...TEXT_FIELDS.map(({ name }) => [name.replaceAll('_', ' '), instance[name]] as const),
    ['weight', weightText(instance)],
    ['tags', instance.tags.join(',')],
    ['metadata', formatPairs(instance.metadata)],
    ...checks.map(
      (result) => ['check', checkText(result) + settingsText(instance, result)] as const,
    ),
    ['ttl', isCopy ? '' : ttlText(instance)],
    ['removed after', removalText(instance.deregister_after_ms)],
    ['generation', instance.generation],
    ['revision', instance.revision],
    ['registered', isoTime(instance.registered_at_ms)],
    ['last heartbeat', isCopy || instance.permanent ? '' : isoTime(instance.last_heartbeat_ms)],
  ];
  return lines
    .filter(([, value]) => value !== '')
    .map(([name, value]) => `${name.padEnd(15)} ${printable(value)}`)
    .join('\n');
}
