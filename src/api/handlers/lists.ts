// Paginated lists of instances and services. Opening a list authorizes it and pins a revision; the
// page is then read incrementally at that revision.
import { defined } from '../../shared/lib/assert.ts';
import type { Revision } from '../../shared/lib/ids.ts';
import { mapInSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import {
  decodePageToken,
  encodePageToken,
  type PagePoint,
  type PaginationScope,
} from '../../core/ports/page-token.ts';
import type { ReadOptions } from '../../core/ports/registry-node.ts';
import { digestOf, selectorDigest } from '../../core/ports/watch-token.ts';
import {
  canonicalSelector,
  type Grant,
  type InstanceRecord,
  type PinnedRevision,
  redact,
  secretScope,
  type Selector,
  type ServiceSummary,
  type View,
} from '../../core/registry/index.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { authorizeRead } from '../auth/principal.ts';
import { readDenial } from '../auth/read-denial.ts';
import { MIRROR_SERVICE } from '../../shared/model/mirror/mirror-status.ts';
import { pinRevision } from './pin-revision.ts';
import { requireConfirmedAddresses } from './known-services.ts';
import { defaultSelector, type InputOf, type ReadInput } from '../validation/request-types.ts';
import {
  type ParsedRead,
  parseHosts,
  parsePageSize,
  parseRead,
  parseSelector,
  parseNamespaceOrAll,
  staleRead,
} from '../validation/request.ts';
import { clientOf, recordLookup } from '../auth/client-identity.ts';

/** The uint32 maximum, reported as the age_ms of a page whose revision is no longer current. */
const UNKNOWN_AGE_MS = 4_294_967_295;
/** Bytes reserved for a page's revision, age, next page token and `all_unhealthy` flag. */
const PAGE_META_BYTES = 2048;
/** Size of one item's tag and length prefix. */
const ITEM_PREFIX_BYTES = 5;

export interface Page<T> {
  readonly revision: Revision;
  readonly ageMs: number;
  readonly items: readonly T[];
  /** '' on the last page. */
  readonly nextPageToken: string;
  readonly allUnhealthy: boolean;
}

/** An authorized list at a fixed revision. */
export interface AuthorizedList<T> {
  /** Cache key of the complete list; undefined for later pages and past revisions. */
  readonly cacheKey: string | undefined;
  /**
   * What the list covers: a namespace or '*', and services (empty means all), restricted to the
   * client's visible scope.
   */
  readonly scope: {
    readonly namespace: string;
    readonly services: readonly string[];
    readonly view?: View | undefined;
  };
  readonly revision: Revision;
  readonly ageMs: number;
  readonly caller: Caller;
  readonly read: () => Steps<Page<T>>;
}

/** Only a read that waits for a revision can take long enough to need an abort signal. */
export function readOptions(read: ParsedRead, caller: Caller): ReadOptions {
  const { consistency, minRevision, maxStalenessMs } = read;
  const { signal, deadline } = minRevision > 0 ? caller.cancellable() : caller.shortWaitOptions;
  return { consistency, minRevision, maxStalenessMs, signal, deadline };
}

interface PageSlice<T> {
  readonly items: readonly T[];
  readonly more: boolean;
  readonly allUnhealthy: boolean;
}

/** A paginated query, independent of the principal. Page tokens are bound to it. */
interface Pagination<T> {
  /** A hash of the query, which page tokens carry. */
  readonly digest: () => Uint8Array;
  /** The number of strings in a page token's position: 2 for services, 3 for instances. */
  readonly positionParts: 2 | 3;
  /** The list for a principal with this grant, which is undefined while access control is off. */
  readonly listing: (grant: Grant | undefined) => Listing<T>;
}

/** One kind of list: its scope, and how to read a page of it. */
interface Listing<T> {
  /** The key may depend on registry state, so it is valid only in the current loop iteration. */
  readonly cacheKey: string;
  readonly scope: AuthorizedList<T>['scope'];
  /** Reads the page of items that follow the position `after`. */
  readonly slice: (
    after: readonly string[] | undefined,
    pinned: PinnedRevision,
  ) => Steps<PageSlice<T>>;
  readonly positionOf: (item: T) => readonly string[];
}

/** Returns a summary's encoded size in the API's format, limited to `maxBytes` bytes. */
export type SummaryBytes = (summary: ServiceSummary, maxBytes: number) => number;

/** Only gRPC has `hosts`. */
type InstanceListInput = Omit<InputOf<'ListInstancesRequest'>, 'hosts'> & {
  readonly hosts?: readonly string[];
};

export const openInstanceList = (
  context: CallContext,
  input: InstanceListInput,
  caller: Caller,
): Promise<AuthorizedList<InstanceRecord>> => prepareInstanceList(context, input)(caller);

/** Authenticates the client and waits for the read's consistency, on every call. */
export type PreparedList = (caller: Caller) => Promise<AuthorizedList<InstanceRecord>>;

/** Validates the request. The result serves any number of calls, of any clients. */
export function prepareInstanceList(context: CallContext, input: InstanceListInput): PreparedList {
  const conditions = parseSelector(input.selector ?? defaultSelector, context.limits);
  const hosts = parseHosts('hosts', input.hosts);
  const selector = hosts === undefined ? conditions : { ...conditions, hosts };
  const pageSize = parsePageSize(input.pageSize, context.limits);
  // Mirrors read the current revision in this way, with any token.
  const isRevisionProbe = pageSize === 1 && selector.services.join() === MIRROR_SERVICE;
  let latest: { grant: Grant | undefined; listing: Listing<InstanceRecord> } | undefined;
  const query: Pagination<InstanceRecord> = {
    digest: () => selectorDigest(selector),
    positionParts: 3,
    listing(grant) {
      // A change to a grant replaces its object.
      if (latest !== undefined && latest.grant === grant) return latest.listing;
      const denial = isRevisionProbe ? undefined : readDenial(grant, selector);
      if (denial !== undefined) throw denial;
      const listing = instanceListing(
        context,
        { view: grant?.view, ...selector },
        pageSize,
        secretScope(grant, selector),
      );
      latest = { grant, listing };
      return listing;
    },
  };
  return (caller) => open(context, query, input, caller);
}

export function openServiceList(
  context: CallContext,
  input: InputOf<'ListServicesRequest'>,
  caller: Caller,
  summaryBytes: SummaryBytes,
): Promise<AuthorizedList<ServiceSummary>> {
  const namespace = parseNamespaceOrAll('namespace', input.namespace, context.limits);
  const pageSize = parsePageSize(input.pageSize, context.limits);
  const query: Pagination<ServiceSummary> = {
    digest: () => digestOf(namespace),
    positionParts: 2,
    listing: (grant) =>
      serviceListing(context, { namespace, view: grant?.view }, pageSize, summaryBytes),
  };
  return open(context, query, input, caller);
}

async function open<T>(
  context: CallContext,
  query: Pagination<T>,
  { pageToken, read }: { readonly pageToken: string; readonly read: ReadInput },
  caller: Caller,
): Promise<AuthorizedList<T>> {
  const { node } = context;
  const { atRevision } = read;
  if (pageToken === '' && atRevision === 0) {
    const options = readOptions(parseRead(read), caller);
    const { ageMs, principal } = await authorizeRead(context, options, caller);
    const listing = query.listing(principal.grant);
    const { cacheKey, scope } = listing;
    if (query.positionParts === 3) {
      recordLookup(context, clientOf(caller, 'list', principal.grant?.name), scope);
      requireConfirmedAddresses(context, scope);
    }
    const { revision } = node.registry;
    const readFirst = (): Steps<Page<T>> =>
      pageAt(context, query, listing, { revision, ageMs }, pinned);
    const pinned = defined(node.watches.pin(revision, scope), 'current revision must be pinnable');
    return { cacheKey, scope, revision, ageMs, caller, read: readFirst };
  }
  // All pages use the first page's revision, whichever node serves them.
  const cursor =
    pageToken === ''
      ? { revision: atRevision }
      : decodePageToken(pageToken, tokenScopeOf(context, query), query.positionParts);
  const field = pageToken === '' ? 'at_revision' : 'page_token';
  const parsed = pageToken === '' ? parseRead(read) : staleRead(cursor.revision);
  const { namespace, services } = query.listing(undefined).scope;
  const { revision } = cursor;
  const target = { at: revision, field, scope: { namespace, services } } as const;
  const pinnedRead = await pinRevision(context, readOptions(parsed, caller), caller, target);
  const listing = query.listing(pinnedRead.principal.grant);
  const ageMs = revision === node.registry.revision ? pinnedRead.ageMs : UNKNOWN_AGE_MS;
  const readNext = (): Steps<Page<T>> =>
    pageAt(context, query, listing, { ...cursor, ageMs }, pinnedRead.pinned);
  return { cacheKey: undefined, scope: listing.scope, revision, ageMs, caller, read: readNext };
}

function* pageAt<T>(
  context: CallContext,
  query: Pagination<T>,
  listing: Listing<T>,
  { revision, ageMs, position }: Partial<PagePoint> & Pick<Page<T>, 'revision' | 'ageMs'>,
  pinned: PinnedRevision,
): Steps<Page<T>> {
  const { items, more, allUnhealthy } = yield* listing.slice(position, pinned);
  const last = more ? items.at(-1) : undefined;
  const nextPageToken =
    last === undefined
      ? ''
      : encodePageToken(tokenScopeOf(context, query), {
          revision,
          position: listing.positionOf(last),
        });
  return { revision, ageMs, items, nextPageToken, allUnhealthy };
}

function tokenScopeOf(
  { node }: CallContext,
  { digest }: Pick<Pagination<never>, 'digest'>,
): PaginationScope {
  return { clusterUuid: node.status().clusterUuid, selectorDigest: digest() };
}

/** Health check credentials are redacted outside `unredacted`; undefined means no redaction. */
function instanceListing(
  context: CallContext,
  selector: Selector,
  pageSize: number,
  unredacted: View | undefined,
): Listing<InstanceRecord> {
  const { registry } = context.node;
  const limit = { count: pageSize, bytes: pageCapacity(context, pageSize) };
  return {
    cacheKey: `instances ${pageSize} [${unredacted?.key ?? '*'}] ${canonicalSelector(selector)}`,
    scope: selector,
    *slice(after, pinned) {
      const [namespace = '', serviceName = '', instanceId = ''] = after ?? [];
      const position = after && { namespace, serviceName, instanceId };
      const queries = registry.at(pinned);
      const { records, more } = yield* queries.list(selector, position, limit);
      const hasHealthy = records.some(({ status }) => status === 'healthy');
      const allUnhealthy = !hasHealthy && (yield* queries.allUnhealthy(selector));
      if (unredacted === undefined) return { items: records, more, allUnhealthy };
      // Check the size again: the redaction placeholder may be longer than the value it replaces.
      const redacted = yield* mapInSteps(records, (record) => redact(record, unredacted));
      const sizes = redacted.map(({ encoded }) => encoded.length);
      const items = redacted.slice(0, countFitting(sizes, limit.bytes));
      return { items, more: more || items.length < records.length, allUnhealthy };
    },
    positionOf: ({ namespace, serviceName, instanceId }) => [namespace, serviceName, instanceId],
  };
}

function serviceListing(
  context: CallContext,
  { namespace, view }: { readonly namespace: string; readonly view: View | undefined },
  pageSize: number,
  summaryBytes: SummaryBytes,
): Listing<ServiceSummary> {
  const { registry } = context.node;
  const maxBytes = pageCapacity(context, pageSize);
  return {
    // A virtual address may be assigned after its service appears, without changing the revision.
    get cacheKey() {
      return `services ${pageSize} ${namespace} ${registry.virtualIps.version} ${view?.key ?? ''}`;
    },
    scope: { namespace, services: [], view },
    *slice(after, pinned) {
      const [afterNamespace = '', serviceName = ''] = after ?? [];
      const position = after && { namespace: afterNamespace, serviceName };
      const queries = registry.at(pinned);
      const { services, more } = yield* queries.services(namespace, position, pageSize, view);
      const sizes = yield* mapInSteps(services, (summary) => summaryBytes(summary, maxBytes));
      const items = services.slice(0, countFitting(sizes, maxBytes));
      return { items, more: more || items.length < services.length, allUnhealthy: false };
    },
    positionOf: (summary) => [summary.namespace, summary.serviceName],
  };
}

/** Returns how many leading items fit into `maxBytes`. The first is included even if too large. */
export function countFitting(sizes: readonly number[], maxBytes: number): number {
  let bytes = 0;
  for (const [index, size] of sizes.entries()) {
    bytes += size;
    if (bytes > maxBytes && index > 0) return index;
  }
  return sizes.length;
}

/** Bytes available for item content in a page. */
const pageCapacity = ({ limits }: CallContext, pageSize: number): number =>
  limits.messageOutBytes - PAGE_META_BYTES - ITEM_PREFIX_BYTES * pageSize;
