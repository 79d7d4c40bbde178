// --drain-ms: waits until watchers have stopped using the instance.
import { Option } from 'commander';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { blockersText } from '../../../shared/model/callers/blockers-text.ts';
import { CommandFailed } from '../context.ts';
import { durationArg } from './client-options.ts';

export const DEFAULT_DRAIN_MS = 60_000;
const MAX_DRAIN_MS = 3_600_000;

export interface DrainFlags {
  readonly drainMs?: number;
}

export const drainOption = (): Option =>
  new Option(
    '--drain-ms <n>',
    'maximum time to wait until watchers have stopped using the instance; 0 does not wait (default: 60s)',
  ).argParser(durationArg('milliseconds', 0, MAX_DRAIN_MS));

/** The error for a change that was applied, but whose drain is incomplete. */
export const drainFailure = (subject: string, drainMs: number): CommandFailed =>
  new CommandFailed(
    `the drain of ${subject} is incomplete after ${drainMs} ms, so stopping the process may fail requests: repeat the command to keep waiting, or raise --drain-ms`,
    EXIT.failed,
  );

/** The end of a result line. A complete drain is reported only if --drain-ms asked for it. */
export function drainSuffix(
  { drainMs }: DrainFlags,
  pending: number | null,
  blockers?: readonly string[],
): string {
  if (drainMs === 0 || (drainMs === undefined && pending === 0)) return '';
  return `; ${pendingText(pending ?? undefined, blockers)}`;
}

/** `pending` is undefined if the count is unknown. */
export function pendingText(pending: number | undefined, blockers?: readonly string[]): string {
  if (pending === undefined) return 'it is unknown whether watchers still use it';
  if (pending === 0) return 'all watchers have stopped using it';
  return `${pending} ${pending === 1 ? 'watcher' : 'watchers'} may still be using it${blockersText(blockers)}`;
}
