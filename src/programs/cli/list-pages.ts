// Fetches all pages of a list that a command prints, and shows the progress.
import { fetchAllPages } from '../../client/index.ts';
import type { CliContext } from './context.ts';

export async function listPages<P extends { readonly next_page_token: string }>(
  context: CliContext,
  noun: string,
  fetchPage: (pageToken: string) => Promise<P>,
): ReturnType<typeof fetchAllPages<P>> {
  using progress = context.progress(`listing ${noun}`);
  let page = 0;
  return await fetchAllPages((token) => {
    page = token === '' ? 1 : page + 1;
    progress.update(`page ${page}`);
    return fetchPage(token);
  });
}
