// Encodes list responses. Single-page lists are cached until one of their services changes.
import type { Revision } from '../../shared/lib/ids.ts';
import type { Steps } from '../../shared/lib/time-slicing.ts';
import type { CallContext } from '../auth/caller.ts';
import { type FinishBuild, ListCache } from './list-cache.ts';
import type { AuthorizedList, Page } from './lists.ts';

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
    const { cacheKey, revision, ageMs } = list;
    const cached = cacheKey === undefined ? undefined : this.#cache.get(cacheKey, revision);
    if (cached !== undefined) return respond(cached, revision, ageMs, format);
    const finish =
      cacheKey === undefined ? undefined : this.#cache.beginBuild(cacheKey, revision, list.scope);
    return this.#context.node.slicer.run(this.#build(list, encodeItems, format, finish));
  }

  *#build<T>(
    { cacheKey, revision, ageMs, read }: AuthorizedList<T>,
    encodeItems: (items: readonly T[]) => Steps<Buffer>,
    format: ListFormat,
    finish: FinishBuild<CachedList> | undefined,
  ): Steps<ListResponse> {
    let page: CachedList | undefined;
    try {
      // A request that was queued ahead of this one may have built the same list.
      const cached = cacheKey === undefined ? undefined : this.#cache.get(cacheKey, revision);
      if (cached !== undefined) return respond(cached, revision, ageMs, format);
      const { items, ...meta } = yield* read();
      const encoded = yield* encodeItems(items);
      if (cacheKey === undefined || meta.nextPageToken !== '') {
        return { meta, bytes: format.encodePage(encoded, meta) };
      }
      page = { items: encoded, allUnhealthy: meta.allUnhealthy };
      return respond(page, revision, ageMs, format);
    } finally {
      finish?.(page);
    }
  }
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
