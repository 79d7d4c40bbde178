// Serves reads that support Consul's consistency modes and blocking queries. An index is 1 + a
// revision, so it means the same on every node.
import { type Requester, Requesters } from '../../../api/handlers/run-query.ts';
import type { OutgoingHttpHeaders } from 'node:http';
import { parseGoDuration } from '../format/go-duration.ts';
import { FILTERED_HEADER } from '../format/mirror-headers.ts';
import { revision as toRevision } from '../../../shared/lib/ids.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { canSeeAllIn, isInScope, type View } from '../../../core/registry/index.ts';
import { isExpected } from '../../../api/handlers/failure.ts';
import { requireKnownServices } from '../../../api/handlers/known-services.ts';
import { countUnread } from '../../../api/http/call.ts';
import { HttpError } from '../../../api/http/status.ts';
import {
  affects,
  type CatalogQuery,
  CatalogReader,
  type CatalogResult,
  scopeOf,
} from './catalog-reader.ts';
import { badRequest, toConsulFailure } from './errors.ts';
import { type JsonBody, writeBody } from './json-body.ts';
import type { Query } from './query.ts';
import {
  accessOf,
  type Consistency,
  noLeader,
  parseConsistency,
  ReadBarrier,
  viewKey,
} from './read-barrier.ts';
import { rotated } from './rotation.ts';
import type { ConsulCall, ConsulContext } from './route.ts';
import { type Batch, WaitingQueries, type WakeScope } from './waiting-queries.ts';
import { clientOf } from '../../../api/auth/client-identity.ts';

const DEFAULT_WAIT_MS = 300_000;
const MAX_WAIT_MS = 600_000;
/** The wait is extended by up to this fraction, so that clients do not return all at once. */
const JITTER = 1 / 16;
/** An index from the future was issued by another system, and would hide changes for a full wait. */
const FUTURE_WAIT_MS = 1000;
const MAX_INDEX = 2n ** 64n - 1n;
const CHANGES_PER_STEP = 1024;
/** The index of results that never change. */
const CONSTANT_INDEX = 1;

interface Request extends Pick<ConsulCall, 'caller' | 'response'> {
  readonly consistency: Consistency;
  /** 0 if the query does not block. */
  readonly index: number;
  readonly waitMs: number;
}

/** The result that the queries of a batch share, as long as their visible scope is `viewKey`. */
interface Shared {
  readonly viewKey: string;
  readonly requesters: Requesters;
  result: CatalogResult | Promise<CatalogResult>;
}

const joins = ({ result, requesters }: Shared, requester: Requester): boolean =>
  !(result instanceof Promise) || requesters.join(requester);

export class BlockingQueries {
  readonly barrier: ReadBarrier;
  readonly reader: CatalogReader;
  readonly #context: ConsulContext;
  readonly #waiting: WaitingQueries<Shared>;

  constructor(context: ConsulContext) {
    this.#context = context;
    this.barrier = new ReadBarrier(context);
    this.reader = new CatalogReader(context);
    this.#waiting = new WaitingQueries(context);
  }

  /** Writes the response, at once or when the query is woken. */
  async serve(call: ConsulCall, query: CatalogQuery): Promise<undefined> {
    const request = parseRequest(call);
    const { caller, consistency, index } = request;
    this.#rejectIfOutdated(request);
    const hasQuorum = await this.barrier.pass(caller, consistency, index - 1);
    const { view, expiresAtMs, name } = accessOf(this.#context, caller, query);
    const client = clientOf(caller, 'consul', name);
    this.#context.node.lookups.record(client, query.namespace, query.service ?? '*', view);
    if (query.service !== undefined)
      requireKnownServices(this.#context, view, { ...query, services: [query.service] });
    const changedAt = this.reader.serviceRevision(query, view);
    if (index === 0 || (changedAt ?? 0) >= index || this.#waiting.isClosed) {
      this.#respond(request, query, {}, hasQuorum);
    } else {
      this.#block(request, query, view, expiresAtMs, changedAt);
    }
    return undefined;
  }

  /** Serves a result that never changes: a query with its index waits for the whole `wait`. */
  async serveConstant(call: ConsulCall, statusCode: number, body: JsonBody): Promise<undefined> {
    const request = parseRequest(call);
    const { caller, response, index, waitMs } = request;
    this.#rejectIfOutdated(request);
    await this.barrier.pass(caller, request.consistency);
    accessOf(this.#context, caller);
    const resume = (): void => this.#write(request, statusCode, body, CONSTANT_INDEX, true);
    const fail = (error: Error): void => this.#fail(request, error);
    const waiter = { caller, response, resume, fail, isOutdated: () => false };
    const limitMs = index > CONSTANT_INDEX ? Math.min(waitMs, FUTURE_WAIT_MS) : waitMs;
    if (index === 0 || this.#waiting.isClosed) resume();
    else this.#waiting.add('', undefined, limitMs, waiter);
    return undefined;
  }

  /** Throws resourceExhausted, before anything is written, at the limit on unread responses. */
  send(
    call: Pick<ConsulCall, 'caller' | 'response'>,
    statusCode: number,
    headers: OutgoingHttpHeaders,
    body: JsonBody,
  ): void {
    countUnread(this.#context, call, body.chunks, body.retainedBytes);
    call.response.writeHead(statusCode, {
      'Content-Type': 'application/json',
      'Content-Length': body.sizeBytes,
      'X-Content-Type-Options': 'nosniff',
      ...headers,
    });
    writeBody(call.response, rotated(body), (work) => this.#waiting.enqueue(work));
  }

  /** Responds to all blocked queries, and blocks no further ones. */
  close(): void {
    this.#waiting.close();
    this.barrier.close();
  }

  /** Closes the connection too, so that a load balancer can send the retry to another node. */
  #rejectIfOutdated({ consistency }: Request): void {
    if (consistency !== 'stale' && this.#context.node.isOutdated)
      throw noLeader({ connection: 'close' });
  }

  #block(
    request: Request,
    query: CatalogQuery,
    view: View | undefined,
    expiresAtMs: number,
    changedAt: number | undefined,
  ): void {
    const { node, clock } = this.#context;
    const { index, caller, response } = request;
    const seen = index - 1;
    const isFuture = seen > node.registry.revision;
    const waitMs = Math.min(
      request.waitMs,
      isFuture ? FUTURE_WAIT_MS : Number.POSITIVE_INFINITY,
      expiresAtMs === 0 ? Number.POSITIVE_INFINITY : expiresAtMs - clock.unixNow() + 1,
    );
    const scope: WakeScope = {
      ...scopeOf(query, view),
      isAffectedBy: (one) => affects(query, one),
    };
    const wake = this.#waiting.add(`${viewKey(view)}\n${query.key}`, scope, waitMs, {
      caller,
      response,
      fail: (error) => this.#fail(request, error),
      resume: (batch) => this.#respond(request, query, batch, true),
      isOutdated: () => {
        try {
          return viewKey(accessOf(this.#context, caller).view) !== viewKey(view);
        } catch {
          return true;
        }
      },
    });
    // An index above the service's may come from before a restore, which has undone its changes.
    if (changedAt === seen || seen >= node.registry.revision) return;
    if (query.ignoresHealth && seen >= this.reader.registrationRevision(query.namespace)) return;
    // The subscription reports later changes, so the search may take its time.
    const onResult = (hasChanged: boolean): void => (hasChanged ? wake() : undefined);
    node.slicer.run(this.#hasChanged(scope, seen)).then(onResult, wake);
  }

  /** Also true if the ring buffer no longer reaches back to the revision. */
  *#hasChanged(scope: WakeScope, since: number): Steps<boolean> {
    const groups = this.#context.node.watches.changesAbove(toRevision(since));
    if (groups === undefined) return true;
    let visited = 0;
    for (const { changes } of groups) {
      for (const change of changes) {
        const { before, after } = change;
        const isCovered =
          (before && isInScope(scope, before)) || (after && isInScope(scope, after));
        if (isCovered && scope.isAffectedBy(change)) return true;
        if (++visited % CHANGES_PER_STEP === 0) yield CHANGES_PER_STEP;
      }
    }
    return false;
  }

  /** Authorizes the client in the event loop iteration that starts to write its result. */
  #respond(request: Request, query: CatalogQuery, batch: Batch<Shared>, hasQuorum: boolean): void {
    try {
      this.#rejectIfOutdated(request);
      if (request.consistency === 'consistent' && !this.barrier.knownLeader) throw noLeader();
      const { view } = accessOf(this.#context, request.caller, query);
      if (batch.shared?.viewKey !== viewKey(view) || !joins(batch.shared, request.caller)) {
        const requesters = new Requesters(request.caller);
        const result = this.reader.read(query, view, requesters);
        batch.shared = { viewKey: viewKey(view), requesters, result };
      }
      const { shared } = batch;
      const { result } = shared;
      if (!(result instanceof Promise)) {
        if (isPartial(query, view)) request.response.setHeader(FILTERED_HEADER, 'true');
        return this.#write(
          request,
          200,
          { ...result.body, near: query.near },
          indexOf(query, result, request.index),
          hasQuorum,
        );
      }
      result.then(
        (value) => {
          shared.result = value;
          this.#waiting.defer(() => this.#respond(request, query, { shared }, hasQuorum));
        },
        (error: unknown) => this.#waiting.defer(() => this.#fail(request, error)),
      );
    } catch (error) {
      this.#fail(request, error);
    }
  }

  #write(
    request: Request,
    statusCode: number,
    body: JsonBody,
    index: number,
    hasQuorum: boolean,
  ): void {
    const { response, consistency } = request;
    const knownLeader = hasQuorum && this.barrier.knownLeader;
    // Makes the client reconnect, so that its next request goes to another node.
    if (this.#waiting.isClosed || !this.#context.node.isCurrent)
      response.setHeader('connection', 'close');
    const headers = {
      'X-Consul-Index': index,
      'X-Consul-KnownLeader': String(knownLeader),
      'X-Consul-LastContact': this.barrier.lastContactMs,
      'X-Consul-Effective-Consistency': knownLeader ? consistency : 'stale',
    };
    this.send(request, statusCode, headers, body);
  }

  #fail({ caller, response }: Request, error: unknown): void {
    if (!(error instanceof HttpError) && !isExpected(error)) {
      this.#context.log.error({ event: 'call_failed', method: 'blocking query', err: error });
    }
    if (response.headersSent) return void response.destroy();
    const hasToken = caller.credentials.token.kind !== 'none';
    const { statusCode, headers, body } = toConsulFailure(error, hasToken);
    response.writeHead(statusCode, { ...headers, 'x-content-type-options': 'nosniff' }).end(body);
  }
}

/**
 * A client's index can be above its service's, if the service was hidden from it when the index was
 * issued. The current revision then keeps the index from going backwards.
 */
function indexOf(
  query: CatalogQuery,
  { changedAt, revision }: CatalogResult,
  requested: number,
): number {
  const wouldDecrease = changedAt + 1 < requested && requested <= revision + 1;
  // Another member may have issued the index. Nothing that matters has changed since.
  if (wouldDecrease && query.ignoresHealth) return requested;
  return (wouldDecrease ? revision : changedAt) + 1;
}

/** Depends only on the permissions, so that it does not reveal whether hidden services exist. */
function isPartial({ namespace, service }: CatalogQuery, view: View | undefined): boolean {
  return service === undefined && view?.scopes.length !== 0 && !canSeeAllIn(view, namespace);
}

const parseRequest = ({ query, caller, response }: ConsulCall): Request => ({
  caller,
  response,
  consistency: parseConsistency(query),
  index: parseIndex(query.get('index')),
  waitMs: parseWait(query),
});

function parseIndex(text: string): number {
  if (text === '') return 0;
  if (/^\d{1,15}$/.test(text) || (/^\d{16,20}$/.test(text) && BigInt(text) <= MAX_INDEX)) {
    return Number(text);
  }
  throw badRequest('Invalid index');
}

function parseWait(query: Query): number {
  const text = query.get('wait');
  // Unlike a duration in a JSON body, the parameter cannot be a number of nanoseconds.
  const ms = text === '' || text === '0' ? 0 : /\d$/.test(text) ? undefined : parseGoDuration(text);
  if (ms === undefined) throw badRequest('Invalid wait time');
  return Math.ceil(Math.min(ms || DEFAULT_WAIT_MS, MAX_WAIT_MS) * (1 + JITTER * Math.random()));
}
