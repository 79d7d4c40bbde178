// The GET routes of Consul's Agent API. They show only the instances that the client's own agent
// registered through this API, which are those that the agent's writes can change.
import { createHash } from 'node:crypto';
import { agentService } from '../format/entries.ts';
import { consulCheck, nodeMaintenanceCheck } from '../format/entry-checks.ts';
import type { ConsulCheck, ConsulStatus, HealthEntry } from '../format/entry-types.ts';
import { CHECK_SHAPE, SERVICE_SHAPE } from '../format/filter/shapes.ts';
import {
  instanceIdOf,
  NODE_MAINTENANCE_ID,
  SERF_CHECK_ID,
  SERVICE_MAINTENANCE_PREFIX,
  serviceLabel,
} from '../../../shared/model/consul/names.ts';
import { singleStep, type Steps } from '../../../shared/scheduling/time-slicing.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import {
  canSee,
  canSeeAnyIn,
  canSeeInstance,
  type InstanceRecord,
  type View,
} from '../../../core/registry/index.ts';
import type { RouteResponse } from '../../../api/http/call.ts';
import { ownNode, selfRoutes } from './agent-self.ts';
import type { BlockingQueries } from './blocking-queries.ts';
import { forEachRecord } from './catalog-reader.ts';
import { withNotes } from './check-notes.ts';
import { consulError, PLAIN_TEXT } from './errors.ts';
import { nodeEntry, withoutNodeDetails } from './joined-entry.ts';
import { type JsonBody, memberRow, Rows, textBody } from './json-body.ts';
import { Filters } from './list-filters.ts';
import { accessOf, viewKey } from './read-barrier.ts';
import type { ConsulCall, ConsulContext, ConsulRoute } from './route.ts';
import { clientOwner, isRegisteredBy } from './writes/lookup.ts';
import { runQuery } from '../../../api/handlers/run-query.ts';

const RECORDS_PER_STEP = 256;

/** The client's agent, restricted to what the client may see. */
interface Agent {
  /** The name of the agent's node, and its entry if it is stored. */
  readonly name: string;
  readonly node: HealthEntry | undefined;
  /** The reason, if the agent is in maintenance mode. */
  readonly maintenance: string | undefined;
  get(serviceId: string): HealthEntry | undefined;
  forEach(visit: (entry: HealthEntry) => Steps<void>, service?: string): Steps<void>;
}

type AgentResponse = Omit<RouteResponse, 'body'> & { readonly body: JsonBody };
type AgentRead = (agent: Agent) => Steps<AgentResponse>;

export function agentReadRoutes(
  context: ConsulContext,
  queries: BlockingQueries,
): readonly ConsulRoute[] {
  const serviceFilters = new Filters(SERVICE_SHAPE, context.node.slicer);
  const checkFilters = new Filters(CHECK_SHAPE, context.node.slicer);
  const route = (
    path: string,
    id: string | undefined,
    prepare: (call: ConsulCall) => AgentRead | Promise<AgentRead>,
  ): ConsulRoute => ({
    method: 'GET',
    path: `/agent/${path}`,
    ...(id !== undefined && { id }),
    async handle(call) {
      const read = await prepare(call);
      await queries.barrier.pass(call.caller, 'leader');
      const service = id === 'service name' ? serviceLabel(call.id) : undefined;
      for (;;) {
        const { view } = accessOf(context, call.caller, { namespace: call.namespace, service });
        const steps = read(agentOf(context, queries, call, view));
        const response = await runQuery(context, call.caller, steps);
        // The client's permissions may have changed between slices.
        if (viewKey(accessOf(context, call.caller).view) !== viewKey(view)) continue;
        const { statusCode = 200, headers = {}, body } = response;
        queries.send(call, statusCode, headers, body);
        return undefined;
      }
    },
  });
  return [
    ...selfRoutes(context),
    route('services', undefined, (call) => listServices(call, serviceFilters)),
    route('checks', undefined, (call) => listChecks(call, checkFilters)),
    route('service', 'service ID', getService),
    route('health/service/id', 'service ID', healthById),
    route('health/service/name', 'service name', healthByName),
  ];
}

function agentOf(
  context: ConsulContext,
  { reader }: BlockingQueries,
  call: ConsulCall,
  view: View | undefined,
): Agent {
  const { registry } = context.node;
  const { namespace, agent: name } = clientOwner(context, call);
  const isVisible = (record: InstanceRecord): boolean =>
    record.serviceName !== NODE_SERVICE && canSee(view, namespace, record.serviceName);
  /** The registry's iterator is valid only until the next yield, so this copies a part of it. */
  const recordsAfter = (afterId: string | undefined): readonly InstanceRecord[] => {
    const records: InstanceRecord[] = [];
    for (const record of registry.agents.instances(namespace, name, afterId)) {
      if (records.push(record) === RECORDS_PER_STEP) break;
    }
    return records;
  };
  const node = registry.agents.node(namespace, name);
  const visibleNode = node && canSeeInstance(view, node) ? node : undefined;
  const { entryOf } = reader.entries.presenter(view, 1);
  const ownEntry = (record: InstanceRecord): HealthEntry | undefined =>
    isRegisteredBy(name, record) ? withNotes(entryOf(record), record, visibleNode) : undefined;
  const hiddenNode = (record: InstanceRecord): HealthEntry | undefined =>
    isRegisteredBy(name, record) && canSeeAnyIn(view, namespace)
      ? withoutNodeDetails(nodeEntry(record, context.settings))
      : undefined;
  return {
    name: ownNode(context, call).Node,
    node: visibleNode ? ownEntry(visibleNode) : node && hiddenNode(node),
    maintenance: canSeeAnyIn(view, namespace)
      ? registry.agents.maintenanceOf(namespace, name)
      : undefined,
    get(serviceId) {
      const record = registry.get(namespace, instanceIdOf(serviceId, name));
      if (record === undefined || !isVisible(record)) return undefined;
      return ownEntry(record);
    },
    *forEach(visit, service) {
      for (let records = recordsAfter(undefined); records.length > 0;) {
        const wanted = records.filter(
          (record) => isVisible(record) && (service ?? record.serviceName) === record.serviceName,
        );
        yield* forEachRecord(wanted, function* (record) {
          const entry = ownEntry(record);
          if (entry !== undefined) yield* visit(entry);
        });
        yield records.length;
        records = recordsAfter(records.at(-1)?.instanceId);
      }
    },
  };
}

async function listServices({ query }: ConsulCall, filters: Filters): Promise<AgentRead> {
  const filter = await filters.of(query);
  return function* (agent) {
    const test = filter();
    const rows = new Rows();
    yield* agent.forEach(function* ({ Service: service }) {
      if (yield* test(service)) rows.push(memberRow(service.ID, agentService(service)));
    });
    return { body: yield* rows.join('{', '}') };
  };
}

async function listChecks({ query }: ConsulCall, filters: Filters): Promise<AgentRead> {
  const filter = await filters.of(query);
  return function* (agent) {
    const test = filter();
    const rows = new Rows();
    const listed = new Set<string>();
    const add = function* ({ Checks: checks }: Pick<HealthEntry, 'Checks'>): Steps<void> {
      for (const check of checks) {
        const { CheckID: id } = check;
        if (id === SERF_CHECK_ID || listed.has(id) || !(yield* test(check))) continue;
        listed.add(id);
        rows.push(memberRow(id, check));
      }
    };
    yield* agent.forEach(add);
    if (agent.node !== undefined) yield* add(agent.node);
    if (agent.maintenance !== undefined) {
      // The agent may have no instance that carries this check.
      const node = { Node: agent.name, CreateIndex: 0, ModifyIndex: 0 };
      yield* add({ Checks: [consulCheck(nodeMaintenanceCheck(agent.maintenance), node)] });
    }
    return { body: yield* rows.join('{', '}') };
  };
}

const getService =
  ({ id }: ConsulCall): AgentRead =>
  (agent) =>
    singleStep(() => {
      const entry = agent.get(id);
      if (entry === undefined) throw consulError(404, `unknown service ID: ${id}`);
      const service = agentService(entry.Service);
      const hash = createHash('sha256').update(JSON.stringify(service)).digest('hex').slice(0, 16);
      return { body: textBody(JSON.stringify({ ...service, ContentHash: hash })) };
    });

type AggregatedStatus = ConsulStatus | 'maintenance';

const STATUS_CODES = { passing: 200, warning: 429, critical: 503, maintenance: 503 } as const;

const worse = (a: AggregatedStatus, b: AggregatedStatus): AggregatedStatus =>
  a === 'maintenance' || STATUS_CODES[a] > STATUS_CODES[b] ? a : b;

const statusOf = ({ CheckID: id, Status: status }: ConsulCheck): AggregatedStatus =>
  id === NODE_MAINTENANCE_ID || id.startsWith(SERVICE_MAINTENANCE_PREFIX) ? 'maintenance' : status;

const serviceHealth = ({ Service: service, Checks: checks }: HealthEntry) => ({
  AggregatedStatus: checks.map(statusOf).reduce(worse, 'passing'),
  Service: agentService(service),
  Checks: checks.filter(({ CheckID: id }) => id !== SERF_CHECK_ID),
});

/** An undefined status means that the agent has no such service. */
function healthResponse(
  { query, request }: ConsulCall,
  status: AggregatedStatus | undefined,
  body: JsonBody,
): AgentResponse {
  const statusCode = status === undefined ? 404 : STATUS_CODES[status];
  const reason = status ?? 'Service not found';
  const { accept = '' } = request.headers;
  const isText = query.has('format')
    ? query.get('format') === 'text'
    : accept.startsWith('text/plain');
  const headers = { 'x-consul-reason': reason, ...(isText && { 'Content-Type': PLAIN_TEXT }) };
  return { statusCode, headers, body: isText ? textBody(reason) : body };
}

const healthById =
  (call: ConsulCall): AgentRead =>
  (agent) =>
    singleStep(() => {
      const entry = agent.get(call.id);
      const health = entry && serviceHealth(entry);
      const value = health ?? { AggregatedStatus: 'critical', Service: null, Checks: null };
      return healthResponse(call, health?.AggregatedStatus, textBody(JSON.stringify(value)));
    });

const healthByName = (call: ConsulCall): AgentRead =>
  function* (agent) {
    const rows = new Rows();
    let worst: AggregatedStatus = 'passing';
    const add = (entry: HealthEntry): void => {
      const health = serviceHealth(entry);
      worst = worse(worst, health.AggregatedStatus);
      rows.push({ key: entry.Service.ID, json: JSON.stringify(health) });
    };
    yield* agent.forEach((entry) => singleStep(() => add(entry)), serviceLabel(call.id));
    const body = yield* rows.join('[', ']');
    return healthResponse(call, rows.length === 0 ? undefined : worst, body);
  };
