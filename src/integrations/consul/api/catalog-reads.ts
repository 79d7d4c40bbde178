// The GET routes of Consul's Catalog and Health APIs.
import { monitoredCheck } from '../format/entry-checks.ts';
import type { HealthEntry } from '../format/entry-types.ts';
import {
  CATALOG_ENTRY_SHAPE,
  CHECK_SHAPE,
  HEALTH_ENTRY_SHAPE,
  NODE_SHAPE,
  SERVICE_SHAPE,
  type Shape,
} from '../format/filter/shapes.ts';
import { serviceLabel } from '../../../shared/model/consul/names.ts';
import { ownNode } from './agent-self.ts';
import type { BlockingQueries } from './blocking-queries.ts';
import {
  allServices,
  catalogEntries,
  checkList,
  filteredServices,
  healthEntries,
  type ListBuilder,
  nodeList,
  nodeServices,
} from './catalog-lists.ts';
import {
  Filters,
  hasNodeMeta,
  hasTags,
  narrowingOf,
  nodeMetaOf,
  valuesOf,
} from './list-filters.ts';
import { type ConsulContext, type ConsulRoute, jsonResponse } from './route.ts';

interface ListRoute {
  readonly path: string;
  readonly id?: 'service name' | 'node name' | 'check state';
  /** The items that `filter` applies to. */
  readonly shape: Shape;
  /** The parameters that the route supports besides `filter`. Others are ignored. */
  readonly parameters: readonly ('tag' | 'passing' | 'node-meta')[];
  /** `isNarrowed`: the request has `filter` or `node-meta`. */
  builder(id: string, isNarrowed: boolean): ListBuilder;
}

const LISTS: readonly ListRoute[] = [
  {
    path: '/health/service',
    id: 'service name',
    shape: HEALTH_ENTRY_SHAPE,
    parameters: ['tag', 'passing', 'node-meta'],
    builder: () => healthEntries,
  },
  {
    path: '/health/checks',
    id: 'service name',
    shape: CHECK_SHAPE,
    parameters: ['node-meta'],
    builder: () => checkList(({ ServiceID: id }) => id !== ''),
  },
  {
    path: '/health/node',
    id: 'node name',
    shape: CHECK_SHAPE,
    parameters: [],
    builder: () => checkList(() => true),
  },
  {
    path: '/health/state',
    id: 'check state',
    shape: CHECK_SHAPE,
    parameters: ['node-meta'],
    // Clients route by the other states, so only `critical` shows the failure of a last resort.
    builder: (state) =>
      checkList(
        ({ Status: status }) => state === 'any' || status === state,
        state === 'critical' ? monitoredCheck : undefined,
      ),
  },
  {
    path: '/catalog/services',
    shape: CATALOG_ENTRY_SHAPE,
    parameters: ['node-meta'],
    builder: (_, isNarrowed) => (isNarrowed ? filteredServices : allServices),
  },
  {
    path: '/catalog/service',
    id: 'service name',
    shape: CATALOG_ENTRY_SHAPE,
    parameters: ['tag', 'node-meta'],
    builder: () => catalogEntries,
  },
  { path: '/catalog/nodes', shape: NODE_SHAPE, parameters: ['node-meta'], builder: () => nodeList },
  {
    path: '/catalog/node',
    id: 'node name',
    shape: SERVICE_SHAPE,
    parameters: [],
    builder: () => nodeServices('map'),
  },
  {
    path: '/catalog/node-services',
    id: 'node name',
    shape: SERVICE_SHAPE,
    parameters: [],
    builder: () => nodeServices('list'),
  },
];

export const catalogReadRoutes = (
  context: ConsulContext,
  queries: BlockingQueries,
): readonly ConsulRoute[] => [
  {
    method: 'GET',
    path: '/catalog/datacenters',
    handle: async () => jsonResponse([context.settings.datacenter]),
  },
  ...LISTS.map((list) => listRoute(context, list, queries)),
];

function listRoute(context: ConsulContext, list: ListRoute, queries: BlockingQueries): ConsulRoute {
  const filters = new Filters(list.shape, context.node.slicer);
  const { path, parameters } = list;
  return {
    method: 'GET',
    path,
    ...(list.id !== undefined && { id: list.id }),
    async handle(call) {
      const { query, namespace, id } = call;
      const service = list.id === 'service name' ? serviceLabel(id) : undefined;
      const node = list.id === 'node name' ? id.toLowerCase() : undefined;
      const tags = parameters.includes('tag') ? valuesOf(query, 'tag') : [];
      const nodeMeta = parameters.includes('node-meta') ? nodeMetaOf(query) : [];
      const onlyPassing = parameters.includes('passing') && query.flag('passing');
      const filterText = query.get('filter');
      const filter = await filters.of(query);
      const accepts = (entry: HealthEntry): boolean =>
        (node === undefined || entry.Node.Node.toLowerCase() === node || entry.Node.ID === node) &&
        hasNodeMeta(entry.Node, nodeMeta);
      const acceptsTags = (present: readonly string[]): boolean => hasTags(present, tags);
      const isNarrowed = filterText !== '' || nodeMeta.length > 0;
      const build = list.builder(id, isNarrowed);
      const listsServices = path === '/catalog/services';
      const origin = listsServices ? '' : query.get('near');
      const near = (origin === '_agent' ? ownNode(context, call).Node : origin).toLowerCase();
      const rotates = near !== '';
      const criteria = { accepts, acceptsTags, onlyPassing, isNarrowed, rotates };
      const state = list.id === 'check state' && id !== 'any' && id !== 'passing' ? id : undefined;
      const subject = service ?? node ?? id;
      return queries.serve(call, {
        key: JSON.stringify([
          path,
          namespace,
          subject,
          tags,
          nodeMeta,
          onlyPassing,
          filterText,
          rotates,
        ]),
        namespace,
        service,
        near,
        listsNodes: service === undefined && !listsServices,
        ignoresHealth: build === allServices,
        isNodeList: build === nodeList,
        term: state ?? node,
        nodeMeta: service === undefined ? nodeMeta[0] : undefined,
        ...narrowingOf(filterText),
        build: (source) => build(source, { ...criteria, test: filter() }),
      });
    },
  };
}
