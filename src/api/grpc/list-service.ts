// The list methods of the gRPC Registry service, which respond with cached, pre-encoded pages.
import { defined } from '../../shared/lib/assert.ts';
import { singleStep, type Steps } from '../../shared/scheduling/time-slicing.ts';
import type { Method } from '../../shared/net/grpc/call.ts';
import {
  type InstanceRecord,
  type ServiceSummary,
  withValidText,
} from '../../core/registry/index.ts';
import { ListResponses } from '../handlers/list-responses.ts';
import { openServiceList, type PreparedList, prepareInstanceList } from '../handlers/lists.ts';
import { type HandlerContext, unary, type UnaryHandler } from './call.ts';
import { encodeItems, encodePage, encodeServiceSummary } from './encode.ts';
import { decoderOf } from './request-decoder.ts';

const decodeListInstances = decoderOf('ListInstancesRequest');
const decodeListServices = decoderOf('ListServicesRequest');

/** The items are encoded already, so joining them is fast and needs no time slicing. */
const listEncoder =
  <T>(encoded: (item: T) => Uint8Array) =>
  (items: readonly T[]): Steps<Buffer> =>
    singleStep(() => encodeItems(items.map(encoded)));

const encodeInstances = listEncoder(({ encoded }: InstanceRecord) => withValidText(encoded));

const MAX_PREPARED = 1024;
const MAX_PREPARED_BYTES = 256;

/** Clients repeat the same requests, so a short one is decoded and validated only once. */
function preparedLists(context: HandlerContext): (request: Buffer) => PreparedList {
  const lists = new Map<string, PreparedList>();
  const prepare = (request: Buffer): PreparedList =>
    prepareInstanceList(context, decodeListInstances(request, context.limits));
  return (request) => {
    if (request.length > MAX_PREPARED_BYTES) return prepare(request);
    const key = request.toString('latin1');
    const known = lists.get(key);
    if (known !== undefined) return known;
    if (lists.size === MAX_PREPARED) lists.clear();
    const list = prepare(request);
    lists.set(key, list);
    return list;
  };
}

export function listHandlers(context: HandlerContext) {
  const { limits } = context;
  const responses = new ListResponses(context);
  const format = { encodePage };
  const prepared = preparedLists(context);
  const framed = (handler: UnaryHandler): Method =>
    unary(context, handler, { isFramed: true, isRead: true });
  return {
    ListInstances: framed(async (bytes, caller) => {
      const list = await prepared(bytes)(caller);
      return (await responses.encode(list, encodeInstances, format)).bytes;
    }),
    ListServices: framed(async (bytes, caller) => {
      const encoded = new Map<ServiceSummary, Uint8Array>();
      const measure = (summary: ServiceSummary, maxBytes: number): number => {
        const item = encodeServiceSummary(summary, maxBytes);
        encoded.set(summary, item);
        return item.length;
      };
      const list = await openServiceList(
        context,
        decodeListServices(bytes, limits),
        caller,
        measure,
      );
      const encodeServices = listEncoder((one: ServiceSummary) =>
        defined(encoded.get(one), 'summary must be encoded'),
      );
      return (await responses.encode(list, encodeServices, format)).bytes;
    }),
  };
}
