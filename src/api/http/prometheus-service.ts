// Prometheus endpoints: node metrics, and HTTP service discovery (http_sd_config), which lists all
// instances of any status in one response. On an error, Prometheus keeps its current targets.
import { Readable } from 'node:stream';
import { formatAddress } from '../../shared/net/address/address.ts';
import { STANDBY_KEY } from '../../shared/model/election/election.ts';
import { conditionOf } from '../../shared/model/health/condition.ts';
import { isCopyId } from '../../shared/model/routing/copy-id.ts';
import { unmappedHost } from '../../shared/model/routing/endpoint.ts';
import { jsonText } from '../../shared/text/json-text.ts';
import { mapInSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import { decodeInstance, type InstanceRecord } from '../../core/registry/index.ts';
import type { Caller } from '../auth/caller.ts';
import { type AuthorizedList, openInstanceList, type Page } from '../handlers/lists.ts';
import { authorizeStats } from '../handlers/node-status.ts';
import { defaultSelector, type ReadInput } from '../validation/request-types.ts';
import { readName } from '../../shared/model/values/fields.ts';
import { countUnread, type HandlerContext, type Route, route } from './call.ts';
import { createMetrics } from './metrics.ts';
import { serviceMetrics } from './metrics-services.ts';
import { READ_OPTIONS, readInput } from './parameters.ts';
import { objectSchema } from './schema.ts';
import { shareRendering } from './shared-rendering.ts';
import { runQuery } from '../handlers/run-query.ts';

/** Matches the default timeout of Prometheus. */
const TIMEOUT_MS = 60_000;
const METRICS_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

export const prometheusRoutes = (context: HandlerContext): readonly Route[] => [
  route({
    method: 'GET',
    path: '/prometheus/sd',
    operationId: 'prometheusTargets',
    summary:
      'Lists every instance as a target for Prometheus HTTP service discovery (http_sd_configs).',
    query: objectSchema({
      namespace: [readName, 'Default: all namespaces.'],
      service: [
        readName,
        'Default: all services, without the copies that service definitions make.',
      ],
      consistency: READ_OPTIONS.consistency,
      max_staleness_ms: READ_OPTIONS.max_staleness_ms,
    }),
    responseType: {
      type: 'array',
      items: {
        type: 'object',
        properties: {
          targets: { type: 'array', items: { type: 'string' } },
          labels: { type: 'object', additionalProperties: { type: 'string' } },
        },
      },
    },
    extraTimeoutMs: () => TIMEOUT_MS,
    async handle({ query: { namespace = '*', service, ...read }, caller, response }) {
      const services = service === undefined ? [] : [service];
      const selector = { ...defaultSelector, namespace, services };
      const chunks = targetChunks(context, selector, readInput(read), caller);
      // A failure on the first page gets an error response. A later failure truncates the body,
      // leaving invalid JSON.
      const first = await chunks.next();
      // The socket and the stream each buffer a page.
      countUnread(context, { caller, response }, chunks, 2 * (first.value?.length ?? 0));
      return { body: Readable.from(jsonArray(first.value ?? '', chunks), { objectMode: false }) };
    },
  }),
];

export function metricsRoute(context: HandlerContext): Route {
  const { slicer } = context.node;
  const metrics = createMetrics(context);
  const render = shareRendering(
    slicer,
    async (): Promise<readonly Buffer[]> => [
      Buffer.from(await metrics()),
      // Only one rendering runs at a time, so it cannot crowd out other urgent work.
      ...(await slicer.run(serviceMetrics(context), { isUrgent: true })),
    ],
  );
  return route({
    method: 'GET',
    path: '/metrics',
    summary: 'Metrics of this node in the Prometheus text format.',
    query: objectSchema({}),
    responseType: {},
    async handle(call) {
      await authorizeStats(context, call.caller);
      const chunks = await render(call.caller);
      if (call.response.destroyed) return undefined;
      const sizeBytes = chunks.reduce((sum, { length }) => sum + length, 0);
      countUnread(context, call, chunks, sizeBytes);
      return {
        body: Readable.from(chunks, { objectMode: false }),
        headers: { 'content-type': METRICS_CONTENT_TYPE },
      };
    },
  });
}

/** Yields targets page by page, all at one revision. Pages are read on demand (backpressure). */
async function* targetChunks(
  context: HandlerContext,
  selector: typeof defaultSelector,
  read: ReadInput,
  caller: Caller,
): AsyncGenerator<string, undefined, undefined> {
  let pageToken = '';
  do {
    const input = { selector, read, pageSize: 0, pageToken };
    const list = await openInstanceList(context, input, caller);
    const page = await runQuery(context, caller, readTargets(list, selector.services.length > 0));
    if (page.items.length > 0) yield page.items.join(',');
    pageToken = page.nextPageToken;
  } while (pageToken !== '');
}

/** Reads and encodes in one query, so that a page waits only once among the long reads. */
function* readTargets(list: AuthorizedList<InstanceRecord>, isNamed: boolean): Steps<Page<string>> {
  const page = yield* list.read();
  // When listing all services, skip the copies that service definitions make: Prometheus would
  // scrape the same instance twice.
  const records = page.items.filter(({ instanceId }) => isNamed || !isCopyId(instanceId));
  const targets = yield* mapInSteps(records, targetOf);
  return { ...page, items: targets.filter((one) => one !== '') };
}

async function* jsonArray(first: string, others: AsyncIterable<string>): AsyncGenerator<string> {
  yield `[${first}`;
  for await (const chunk of others) yield `,${chunk}`;
  yield ']\n';
}

/** Returns '' for an instance without a port or on standby, which cannot be scraped. */
function targetOf({ encoded }: InstanceRecord): string {
  const instance = decodeInstance(encoded);
  const { host, port } = instance;
  if (port === 0 || instance.metadata.has(STANDBY_KEY)) return '';
  const labels: Record<string, string> = {
    namespace: instance.namespace,
    service: instance.serviceName,
    instance_id: instance.instanceId,
    status: instance.status,
    condition: conditionOf({ ...instance, metadata: {} }),
    version: instance.version,
    region: instance.region,
    zone: instance.zone,
    // Leading and trailing commas let a relabeling rule match a single tag.
    tags: instance.tags.length === 0 ? '' : `,${instance.tags.join(',')},`,
  };
  for (const [name, number] of instance.ports) labels[`port_${name}`] = String(number);
  // Keys are stored in byte order, so the last of those that share a label wins on every node.
  for (const [key, value] of instance.metadata) labels[`metadata_${key}`] = value;
  return jsonText({
    targets: [formatAddress({ host: unmappedHost(host), port })],
    labels: Object.fromEntries(
      Object.entries(labels).map(([name, value]) => [`__meta_rollcall_${labelName(name)}`, value]),
    ),
  });
}

/** Prometheus label names allow only letters, digits and underscores. */
const labelName = (text: string): string => text.replaceAll(/\W/g, '_');
