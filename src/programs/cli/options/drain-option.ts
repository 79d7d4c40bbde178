// --drain-ms: waits until watchers have stopped using the instance.
import { Option } from 'commander';
import {
  type CallContext,
  awaitDrain,
  type DrainResult,
  type RegistryClient,
} from '../../../client/index.ts';
import type { Drain } from '../../../shared/schema/gen/rollcall/v1/Drain.ts';
import { durationArg } from './client-options.ts';
import { blockersText } from '../../../shared/model/blockers-text.ts';

const MAX_DRAIN_MS = 3_600_000;

export interface DrainFlags {
  readonly drainMs?: number;
}

export const drainOption = (): Option =>
  new Option(
    '--drain-ms <n>',
    'maximum time to wait for watchers to acknowledge that they have stopped using the instance',
  ).argParser(durationArg('milliseconds', 1, MAX_DRAIN_MS));

/** Makes the call and, with --drain-ms, waits for the drain. */
export function callWithDrain<Result extends DrainResult>(
  client: RegistryClient,
  { drainMs }: DrainFlags,
  call: (drain: { readonly drain?: Drain }, context?: CallContext) => Promise<Result>,
): Promise<Result> {
  if (drainMs === undefined) return call({});
  return awaitDrain(client, drainMs, (drain, context) => call({ drain }, context));
}

/** Appends the drain result, if any, to the message `summary`. */
export function withDrainResult(
  summary: string,
  { drainMs }: DrainFlags,
  { watchers_pending: pending, blockers }: DrainResult,
): string {
  if (drainMs === undefined) return summary;
  const waited = pending === 0 ? '' : `after ${drainMs} ms `;
  return `${summary}; ${waited}${pendingText(pending, blockers)}`;
}

/** `pending` is undefined if the count is unknown. */
export function pendingText(pending: number | undefined, blockers?: readonly string[]): string {
  if (pending === undefined) return 'it is unknown whether watchers still use it';
  if (pending === 0) return 'all watchers have stopped using it';
  return `${pending} ${pending === 1 ? 'watcher' : 'watchers'} may still be using it${blockersText(blockers)}`;
}
