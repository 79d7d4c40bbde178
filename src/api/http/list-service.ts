// The list routes, which respond with cached, pre-encoded pages.
import { mapInSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import type { InstanceRecord, ServiceSummary } from '../../core/registry/index.ts';
import { ListResponses, type ListFormat } from '../handlers/list-responses.ts';
import { openInstanceList, openServiceList } from '../handlers/lists.ts';
import { type RouteResponse, type Call, type HandlerContext, type Route, route } from './call.ts';
import { encodeInstance, encodePage, encodeServiceSummary } from './encode.ts';
import { NAMESPACE, PAGE, READ_OPTIONS, readInput } from './parameters.ts';
import { objectSchema } from './schema.ts';
import { selectorInput, selectorQuery } from './selector-query.ts';

const listEncoder = <T>(encode: (item: T) => string) =>
  function* (items: readonly T[]): Steps<Buffer> {
    return Buffer.from((yield* mapInSteps(items, encode)).join(','));
  };

const encodeInstances = listEncoder(({ encoded }: InstanceRecord) => encodeInstance(encoded));
const encodeServices = listEncoder(encodeServiceSummary);

const bytesOf = (summary: ServiceSummary): number => encodeServiceSummary(summary).length;

const INSTANCES: ListFormat = {
  encodePage: (items, meta) => encodePage('instances', items, meta),
};
const SERVICES: ListFormat = {
  encodePage: (items, meta) => encodePage('services', items, meta),
};
/** A plain JSON array without the page envelope, for paths without the /v1 prefix. */
const BARE: ListFormat = {
  encodePage: (items) => Buffer.concat([Buffer.from('['), items, Buffer.from(']\n')]),
};

export function listRoutes(context: HandlerContext): readonly Route[] {
  const responses = new ListResponses(context);
  return [
    route({
      method: 'GET',
      path: '/services/:service_name/instances',
      operationId: 'listInstances',
      summary: 'Lists the instances of a service; the name * selects all services.',
      query: selectorQuery(PAGE),
      responseType: 'ListInstancesResponse',
      async handle(call) {
        const { path, query, caller } = call;
        const selector = selectorInput(path['service_name'] ?? '', query);
        const input = { selector, read: readInput(query), ...pageInput(query) };
        const list = await openInstanceList(context, input, caller);
        const { meta, bytes } = await responses.encode(
          list,
          encodeInstances,
          call.bareLists ? BARE : INSTANCES,
        );
        return call.bareLists ? bareResponse(call, bytes, meta) : { body: bytes };
      },
    }),
    route({
      method: 'GET',
      path: '/services',
      operationId: 'listServices',
      summary: 'Lists services with their instance counts.',
      query: objectSchema({ ...NAMESPACE, ...READ_OPTIONS, ...PAGE }),
      responseType: 'ListServicesResponse',
      async handle({ query, caller }) {
        const input = {
          namespace: query.namespace ?? '',
          read: readInput(query),
          ...pageInput(query),
        };
        const list = await openServiceList(context, input, caller, bytesOf);
        return { body: (await responses.encode(list, encodeServices, SERVICES)).bytes };
      },
    }),
  ];
}

const pageInput = (query: { readonly page_size?: number; readonly page_token?: string }) => ({
  pageSize: query.page_size ?? 0,
  pageToken: query.page_token ?? '',
});

/** A bare array has no envelope, so the revision and the next page link go in headers. */
function bareResponse(
  { request }: Call<unknown, unknown>,
  body: Buffer,
  { revision, nextPageToken }: { readonly revision: number; readonly nextPageToken: string },
): RouteResponse {
  const headers = { 'x-rollcall-revision': String(revision) };
  if (nextPageToken === '') return { body, headers };
  // The base URL is a placeholder: only the path and query are used.
  const next = new URL(request.url ?? '', 'http://localhost');
  next.searchParams.set('page_token', nextPageToken);
  return { body, headers: { ...headers, link: `<${next.pathname}${next.search}>; rel="next"` } };
}
