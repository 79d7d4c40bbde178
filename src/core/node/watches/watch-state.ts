// The full state that a watch starts or resets with, read and encoded one part at a time.
import { defined } from '../../../shared/lib/assert.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import { mapInSteps, type Slicer, type Steps } from '../../../shared/scheduling/time-slicing.ts';
import type { WatchFormat, WatchHub } from '../../ports/watch-hub.ts';
import {
  type ListPosition,
  type Page,
  type PinnedRevision,
  type Registry,
} from '../../registry/index.ts';
import type { MessageGroup, WatchMessages } from './watch-messages.ts';

interface Source {
  readonly node: { readonly registry: Pick<Registry, 'at' | 'revision'> };
  readonly hub: Pick<WatchHub, 'pin'>;
  readonly messages: WatchMessages;
  readonly partBytes: number;
}

interface StatePart {
  readonly message: Uint8Array;
  /** Further parts follow, after `last`. */
  readonly more: boolean;
  readonly last: ListPosition | undefined;
}

/** Encoding overhead per instance in a part. */
const CHANGE_OVERHEAD_BYTES = 24;
/** The limit on instances in the first part, which is large enough for most full states. */
const FIRST_PART_INSTANCES = 2048;
/**
 * The limit on instances in later parts. It is small so that minor garbage collections free their
 * buffers. Larger buffers would survive those and cause major collections, which stall the event
 * loop.
 */
const LATER_PART_INSTANCES = 256;

interface StatePosition {
  readonly at: Revision;
  /** The last instance that was sent; undefined before the first part. */
  readonly after: ListPosition | undefined;
}

/**
 * Pins the revision from which the next part is read. Continues after `sent` if the ring buffer
 * still covers its revision, and otherwise starts over at the current revision.
 */
export function pinState(
  { node: { registry }, hub }: Source,
  { selector }: MessageGroup,
  sent: StatePosition | undefined,
): StatePosition & { readonly pinned: PinnedRevision } {
  const resumed = sent && hub.pin(sent.at, selector);
  if (sent !== undefined && resumed !== undefined) return { ...sent, pinned: resumed };
  const at = registry.revision;
  const pinned = defined(hub.pin(at, selector), 'the ring has the current revision');
  return { at, after: undefined, pinned };
}

/** Returns undefined if the pinned revision became unavailable while the part was read. */
export function* readStatePart(
  { node: { registry }, messages, partBytes }: Source,
  watcherGroup: MessageGroup,
  format: WatchFormat,
  { at, after, pinned }: ReturnType<typeof pinState>,
): Steps<StatePart | undefined> {
  const { selector } = watcherGroup;
  const maxCount = Math.floor(partBytes / (4 * CHANGE_OVERHEAD_BYTES));
  const maxInstances = after === undefined ? FIRST_PART_INSTANCES : LATER_PART_INSTANCES;
  const count = Math.max(1, Math.min(maxInstances, maxCount));
  const limit = { count, bytes: partBytes - count * CHANGE_OVERHEAD_BYTES };
  let page: Page;
  try {
    page = yield* registry.at(pinned).list(selector, after, limit);
  } catch (error) {
    if (error instanceof RegistryError) return undefined;
    throw error;
  }
  const { records, more } = page;
  const message = format.encodeMessage({
    resumeToken: messages.token(watcherGroup, at, more),
    changes: yield* mapInSteps(records, (record) => messages.encodePut(format, record)),
    revision: at,
    reset: after === undefined,
    more,
    ...(!more && messages.serviceRules(watcherGroup)),
    ...messages.restamp(),
  });
  return { message, more, last: records.at(-1) };
}

const CLOSED = new Error('the watch is closed');

/** Runs the steps that send a part. Small states overtake large ones. */
export function runUntilClosed(slicer: Slicer, steps: Steps<void>, isClosed: () => boolean): void {
  void slicer
    .runQuery(steps, () => (isClosed() ? CLOSED : undefined), 'watch')
    .catch((error: unknown) => {
      if (error !== CLOSED) throw error;
    });
}
