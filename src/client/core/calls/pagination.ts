// Fetches all pages of a list at one revision.
import { ClientError } from '../errors/client-error.ts';

/** Pagination restarts if its revision is evicted from the node's buffer, up to this many times. */
const MAX_PAGINATION_ATTEMPTS = 3;

interface PageSet<P> {
  readonly pages: readonly P[];
  readonly last: P;
}

export async function fetchAllPages<P extends { readonly next_page_token: string }>(
  fetchPage: (pageToken: string) => Promise<P>,
): Promise<PageSet<P>> {
  for (let attempts = 1; ; attempts++) {
    const pages: P[] = [];
    try {
      let page = await fetchPage('');
      pages.push(page);
      while (page.next_page_token !== '') {
        page = await fetchPage(page.next_page_token);
        pages.push(page);
      }
      return { pages, last: page };
    } catch (error) {
      const isCompacted = error instanceof ClientError && error.status === 'FAILED_PRECONDITION';
      if (!isCompacted || pages.length === 0 || attempts === MAX_PAGINATION_ATTEMPTS) throw error;
    }
  }
}
