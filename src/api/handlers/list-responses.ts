// Encodes list responses. Single-page lists are cached until one of their services changes.
import type { Revision } from '../../shared/lib/ids.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import type { CallContext } from '../auth/caller.ts';
import { type FinishBuild, ListCache } from './list-cache.ts';
import type { AuthorizedList, Page } from './lists.ts';
import { runQuery } from './run-query.ts';

/** Page metadata. */
export type PageMeta = Omit<Page<never>, 'items'>;

/**
 * The wire format of a list. Use one object per format, since responses are cached by its identity.
 */
export interface ListFormat {
  encodePage(items: Buffer, meta: PageMeta): Buffer;
}

interface ListResponse {
  readonly meta: PageMeta;
  readonly bytes: Buffer;
}

/** A list that fits in one page. */
interface CachedList {
  /** The encoded items. */
  readonly items: Buffer;
  readonly allUnhealthy: boolean;
  /** The last response built from this list. It is reused while the revision is the same. */
  response?: ListResponse & { readonly format: ListFormat };
}

export class ListResponses {
  readonly #context: CallContext;
  readonly #cache: ListCache<CachedList>;

  constructor(context: CallContext) {
    this.#context = context;
    this.#cache = new ListCache(context.node.watches, context.limits.listCacheBytes);
  }

  /**
   * Returns the encoded page, from the cache if possible. Call it in the event loop iteration that
   * fixed the list's revision. `encodeItems` must not depend on the format, because all formats
   * share the cached items.
   */
  encode<T>(
    list: AuthorizedList<T>,
    encodeItems: (items: readonly T[]) => Steps<Buffer>,
    format: ListFormat,
  ): ListResponse | Promise<ListResponse> {
    const cached = this.#cached(list, format);
    if (cached !== undefined) return cached;
    const { cacheKey, revision, scope, caller } = list;
    const finish =
      cacheKey === undefined ? undefined : this.#cache.beginBuild(cacheKey, revision, scope);
    const steps = this.#unlessCached(list, format, build(list, encodeItems, format, finish));
    return runQuery(this.#context, caller, steps).finally(() => finish?.(undefined));
  }

  #cached(
    { cacheKey, revision, ageMs }: AuthorizedList<unknown>,
    format: ListFormat,
  ): ListResponse | undefined {
    const page = cacheKey === undefined ? undefined : this.#cache.get(cacheKey, revision);
    return page && respond(page, revision, ageMs, format);
  }

  /** Another request may finish the same list at any step. */
  *#unlessCached(
    list: AuthorizedList<unknown>,
    format: ListFormat,
    steps: Steps<ListResponse>,
  ): Steps<ListResponse> {
    for (;;) {
      const cached = this.#cached(list, format);
      if (cached !== undefined) return cached;
      const step = steps.next();
      if (step.done === true) return step.value;
      yield step.value;
    }
  }
}

function* build<T>(
  { revision, ageMs, read }: AuthorizedList<T>,
  encodeItems: (items: readonly T[]) => Steps<Buffer>,
  format: ListFormat,
  finish: FinishBuild<CachedList> | undefined,
): Steps<ListResponse> {
  const { items, ...meta } = yield* read();
  const encoded = yield* encodeItems(items);
  if (finish === undefined || meta.nextPageToken !== '') {
    return { meta, bytes: format.encodePage(encoded, meta) };
  }
  const page = { items: encoded, allUnhealthy: meta.allUnhealthy };
  finish(page);
  return respond(page, revision, ageMs, format);
}

/**
 * Builds a response from a cached page. The last response is kept, because clients of a hot list
 * read at the same revision.
 */
function respond(
  page: CachedList,
  revision: Revision,
  ageMs: number,
  format: ListFormat,
): ListResponse {
  const { response, items, allUnhealthy } = page;
  const isSame =
    response?.format === format &&
    response.meta.revision === revision &&
    response.meta.ageMs === ageMs;
  if (isSame) return response;
  const meta = { revision, ageMs, nextPageToken: '', allUnhealthy };
  page.response = { format, meta, bytes: format.encodePage(items, meta) };
  return page.response;
}
