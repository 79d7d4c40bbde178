// Shared by the history commands: --since, --limit and newest-first pagination.
import { type Command, InvalidArgumentError } from 'commander';
import {
  type Timestamp,
  timestampProblem,
  parseTimestamp,
  unixTimeOf,
} from '../../shared/input/timestamp.ts';
import { integerArg } from './options/client-options.ts';
import type { CliContext } from './context.ts';

export interface PagingFlags {
  readonly since?: Timestamp;
  readonly limit: number;
}

const DEFAULT_LIMIT = 100;
const MAX_LIMIT = 100_000;
/** Maximum page size. */
const MAX_PAGE_SIZE = 1000;

export const addHistoryOptions = (command: Command): Command =>
  command
    .option(
      '--since <time>',
      'start time: 10m, 2h, 2026-12-23 or 2026-12-23T19:20; UTC unless a zone is given',
      timestampArgument,
    )
    .option(
      '--limit <n>',
      'number of changes to show, newest first',
      integerArg(1, MAX_LIMIT),
      DEFAULT_LIMIT,
    );

export function timestampArgument(text: string): Timestamp {
  const found = parseTimestamp(text);
  if (found === undefined) throw new InvalidArgumentError(`It ${timestampProblem(text)}.`);
  return found;
}

interface Page<Entry> {
  readonly revision: string;
  readonly entries: readonly Entry[];
  readonly next_page_token: string;
  /** Unix time of the oldest retained history entry, or '0' if there is none. */
  readonly oldest_ms: string;
}

interface HistoryResult<Entry> {
  /** The last page, with the entries of all pages. */
  readonly page: Page<Entry>;
  /** True if `--since` is in the future; a warning has already been printed. */
  readonly isFuture: boolean;
}

export async function fetchHistory<Entry>(
  { since, limit }: PagingFlags,
  context: CliContext,
  fetchPage: (request: {
    readonly since_ms: number;
    readonly page_size: number;
    readonly page_token: string;
  }) => Promise<Page<Entry>>,
): Promise<HistoryResult<Entry>> {
  const nowMs = context.runtime.unixNow();
  const since_ms = since === undefined ? 0 : unixTimeOf(since, nowMs);
  const entries: Entry[] = [];
  let page: Page<Entry>;
  let page_token = '';
  using progress = context.progress('reading the history');
  do {
    const page_size = Math.min(MAX_PAGE_SIZE, limit - entries.length);
    page = await fetchPage({ since_ms, page_size, page_token });
    entries.push(...page.entries);
    progress.update(`${entries.length} changes`);
    page_token = page.next_page_token;
  } while (page_token !== '' && entries.length < limit);
  // A --since in the future is only a warning: it may have been copied from a response, and the
  // nodes' clocks may be ahead of the local clock.
  const isFuture = entries.length === 0 && since_ms > nowMs;
  if (isFuture) context.warn(futureTimeMessage('--since', since_ms, nowMs));
  return { page: { ...page, entries }, isFuture };
}

/** Warns if the result is truncated or empty. */
export function warnIfIncomplete(
  { page: { entries, next_page_token, oldest_ms: oldest }, isFuture }: HistoryResult<unknown>,
  { limit }: PagingFlags,
  context: CliContext,
): void {
  if (next_page_token !== '') {
    const more = `: --limit ${Math.min(limit * 10, MAX_LIMIT)} shows more`;
    context.warn(`There are older changes${limit < MAX_LIMIT ? more : ''}.`);
  } else if (entries.length === 0 && !isFuture) {
    context.warn(
      oldest === '0'
        ? 'No changes have been recorded yet.'
        : `No matching changes. The history begins at ${timeText(oldest)}.`,
    );
  }
}

export const futureTimeMessage = (flag: string, sinceMs: number, nowMs: number): string =>
  `${flag}: ${timeText(sinceMs)} is in the future; it is now ${timeText(nowMs)}. Times without a zone are UTC: add an offset after the date, as in 10:00+01:00, or use 2h for the last two hours.`;

/** Formats a time with second precision, in a form that `--since` accepts. */
export const timeText = (ms: string | number): string =>
  new Date(Number(ms))
    .toISOString()
    .replace('T', ' ')
    .replace(/\.\d+Z$/, 'Z');
