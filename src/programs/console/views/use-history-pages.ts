// A hook that follows the page tokens of the history. A page may be shorter than requested.
import { useEffect, useState } from 'preact/hooks';
import type { ApiError } from '../api-client/request.ts';
import type { Session } from '../api-client/session.ts';
import type { History } from '../model/messages.ts';
import { useLoad } from './use-response.ts';

interface HistoryQuery {
  /** The filters, which must not change while the component is mounted. */
  readonly scope: Readonly<Record<string, string>>;
  readonly firstSize: number;
  /** The first `firstSize` changes are fetched again when this changes. */
  readonly refreshKey: unknown;
}

export interface HistoryPages {
  /** Newest first. Empty until the first one has arrived. */
  readonly pages: readonly History[];
  /** The number of changes in them. */
  readonly count: number;
  readonly hasOlder: boolean;
  readonly isLoading: boolean;
  /** A token continues only the page that it came with, so that page is no longer refreshed. */
  readonly isPaused: boolean;
  readonly problem: ApiError | undefined;
  readonly readOlder: (count: number) => void;
  readonly showNewest: () => void;
}

interface Paused {
  readonly pages: readonly History[];
  /** The number of changes to read. */
  readonly wanted: number;
  readonly problem?: ApiError;
}

const sizeOf = ({ entries, definition_changes }: History): number =>
  entries.length + definition_changes.length;

const NO_PAGES: readonly History[] = [];

export function useHistoryPages(
  session: Session,
  { scope, firstSize, refreshKey }: HistoryQuery,
): HistoryPages {
  const pathOf = (size: number, token = ''): string =>
    `history?${new URLSearchParams({ ...scope, page_size: String(size), ...(token && { page_token: token }) })}`;
  const [paused, setPaused] = useState<Paused>();
  const readNewest = async (size = firstSize, from = ''): Promise<readonly History[]> => {
    const page = await session.read<History>(pathOf(size, from));
    const [missing, next] = [size - sizeOf(page), page.next_page_token];
    return missing > 0 && next !== '' ? [page, ...(await readNewest(missing, next))] : [page];
  };
  const first = useLoad(session, pathOf(firstSize), readNewest, paused ? 'paused' : refreshKey);
  const pages = paused?.pages ?? first.value ?? NO_PAGES;
  const count = pages.reduce((sum, page) => sum + sizeOf(page), 0);
  const token = pages.at(-1)?.next_page_token ?? '';
  const wanted = paused?.wanted ?? 0;
  const isLoading = token !== '' && count < wanted && paused?.problem === undefined;
  useEffect(() => {
    let isActive = true;
    if (isLoading) {
      session.read<History>(pathOf(wanted - count, token)).then(
        (page) => isActive && setPaused({ pages: [...pages, page], wanted }),
        (problem: ApiError) => isActive && setPaused({ pages, wanted, problem }),
      );
    }
    return () => {
      isActive = false;
    };
  }, [session, paused, isLoading]);
  return {
    pages,
    count,
    hasOlder: token !== '',
    isLoading,
    isPaused: paused !== undefined,
    problem: paused ? paused.problem : first.problem,
    readOlder: (more) => setPaused({ pages, wanted: count + more }),
    showNewest: () => setPaused(undefined),
  };
}
