// Request parameters shared by several routes.
import {
  integerReader,
  oneOf,
  readBoolean,
  readInt64,
  readName,
  reader,
  readText,
} from '../../shared/model/values/fields.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { readMilliseconds } from '../../shared/model/values/duration.ts';
import { type Timestamp, readTimestamp, unixTimeOf } from '../../shared/input/timestamp.ts';
import type { Revision } from '../../shared/lib/ids.ts';
import { runSteps } from '../../shared/scheduling/time-slicing.ts';
import type { ReadInput } from '../validation/request-types.ts';
import type { HandlerContext } from './call.ts';
import { converterOf, parseRevision } from './decode.ts';
import type { Parsed } from './schema.ts';

/** A generation or revision. */
export const readRevision = reader<Revision>(
  { type: 'string', format: 'uint64' },
  (path, value) => {
    const text = readInt64(path, value);
    if (text.startsWith('-')) throw new InputError(path, `is ${text}; must not be negative`);
    return parseRevision(text);
  },
);

/** Accepts any uint32; the handlers enforce the actual limits. */
export const readCount = integerReader(0, 2 ** 32 - 1);

/** A boolean that is true if it has no value, as in `?voter`. */
export const readFlag = reader(
  { type: 'boolean' },
  (path, value) => value === '' || readBoolean(path, value),
);

export const NAMESPACE = {
  namespace: [readName, 'The namespace. Default: "default".'],
} as const;

const CONSISTENCIES = ['LINEARIZABLE', 'BOUNDED', 'STALE'] as const;

export const READ_OPTIONS = {
  consistency: [
    oneOf(CONSISTENCIES),
    'linearizable: reflects all committed writes. bounded: at most max_staleness_ms old. stale: the local state of this node. Default: linearizable.',
  ],
  min_revision: [readRevision, 'Waits up to 10 s for the node to reach this revision.'],
  max_staleness_ms: [readMilliseconds, 'Maximum staleness for bounded consistency. Default: 1000.'],
  at_revision: [readRevision, 'Reads the state at this revision. Default: the current state.'],
} as const;

export const PAGE = {
  page_size: [readCount, 'Maximum number of entries. Default and limit: 1000.'],
  page_token: [readText, 'The next_page_token of the previous page.'],
} as const;

/** Reads a timestamp. Also accepts 0, which means all history, as in gRPC. */
const readSince = reader<Timestamp>(readTimestamp.schema ?? {}, (path, value) =>
  value === '0' ? { kind: 'at', ms: 0 } : readTimestamp(path, value),
);

/** Pagination parameters for history routes, which list the newest entry first. */
export const HISTORY_PAGE = {
  since: [
    readSince,
    'Start of the period: 10m, 2h, a date, or a time such as 2026-12-23T19:20Z. Default: all history.',
  ],
  page_size: [readCount, 'Maximum number of entries. Default: 100, limit: 1000.'],
  page_token: PAGE.page_token,
} as const;

/** Converts the parameter `since` to Unix time. */
export const sinceMs = (
  { since }: Parsed<typeof HISTORY_PAGE>,
  { clock }: HandlerContext,
): number => (since === undefined ? 0 : unixTimeOf(since, clock.unixNow()));

export const FORCE = {
  force: [
    readBoolean,
    'Applies the change even if it leaves a protected service without traffic, gives traffic to a running version at 0% that it does not name, or gives a share to a subset without healthy instances.',
  ],
} as const;

export const GENERATION = {
  generation: [
    readRevision,
    'Applies only if this generation is current. Default: any generation.',
  ],
} as const;

export const DRAIN = {
  drain_ms: [
    readMilliseconds,
    'Waits up to this many milliseconds for watchers to acknowledge that they have stopped using the instance.',
  ],
} as const;

export const REASON = {
  reason: [readText, 'Reason for the change, shown to watchers.'],
} as const;

const convertRead = converterOf('ReadOptions');

export const readInput = (query: Partial<Parsed<typeof READ_OPTIONS>>): ReadInput =>
  runSteps(convertRead(query));
