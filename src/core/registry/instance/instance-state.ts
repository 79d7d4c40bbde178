// The state that the cluster has observed of an instance (docs/guides/instance-states.md,
// "States"). Outside this folder and the codecs, only these functions read the fields that store
// it.
import type { Failure, InstanceRecord } from './types.ts';

type Observed = Pick<InstanceRecord, 'health'>;

/** A `Failure` is the state of a crashed instance, or of a protected one that has failed. */
export type InstanceState =
  | { readonly kind: 'live' }
  /** A check fails. */
  | { readonly kind: 'failing' }
  /** It has missed its TTL, and the expiry brake delays its removal. */
  | { readonly kind: 'held' }
  | Failure;

const LIVE = { kind: 'live' } as const;
const FAILING = { kind: 'failing' } as const;
const HELD = { kind: 'held' } as const;

export function stateOf({ health }: Observed): InstanceState {
  if (health?.failure !== undefined) return health.failure;
  if (health?.removeAtMs !== undefined) return HELD;
  return health?.failingSinceMs === undefined ? LIVE : FAILING;
}

export const failureOf = (record: Observed | undefined): Failure | undefined =>
  record?.health?.failure;

/** The instance's failure, unless evidence rules it out as a last resort. */
export function candidateOf(record: Observed): Failure | undefined {
  const state = stateOf(record);
  switch (state.kind) {
    case 'failed':
    case 'restored':
    case 'mirrored':
      return state;
    case 'live':
    case 'failing':
    case 'held':
    case 'superseded':
    case 'stopped':
    case 'demoted':
    case 'crashed':
      return undefined;
  }
}

export const hasCrashed = (record: Observed): boolean => stateOf(record).kind === 'crashed';

/** The last registry time at which a candidate can become a last resort. */
export const candidateUntilMs = ({ atMs, windowMs, extendedMs = 0 }: Failure): number =>
  atMs + Math.max(windowMs, extendedMs);

/** The registry time at which an instance that has missed its TTL is due for removal. */
export const removalTimeOf = ({ health }: Observed): number | undefined => health?.removeAtMs;

/** Whether the instance has missed its TTL but has not been removed yet. */
export const hasMissedTtl = (record: Observed): boolean => removalTimeOf(record) !== undefined;

/** Whether a heartbeat changes the record, and so must be written to the log. */
export const awaitsHeartbeat = (record: Observed): boolean =>
  hasMissedTtl(record) || failureOf(record)?.isProvisional === true;

/** Whether a mirror has marked the record as failed. Such a record fails without a check. */
export const isFailingAtSource = ({ health }: Observed): boolean =>
  health?.failingSinceMs !== undefined && health.checks.length === 0;

/** Whether the registration may take an address from a failed instance. */
export const isVerified = ({ health }: Observed): boolean => health?.isUnverified !== true;

export interface RemovalTimeout {
  /** When the check began to fail, in registry time. */
  readonly sinceMs: number;
  /** How long it may fail. */
  readonly afterMs: number;
}

/** The running removal timeout that ends first: the instance's own, or that of one of its checks. */
export function removalTimeoutOf(
  { health }: Observed,
  deregisterAfterMs: number,
): RemovalTimeout | undefined {
  if (health?.failingSinceMs === undefined) return undefined;
  if (deregisterAfterMs > 0) return { sinceMs: health.failingSinceMs, afterMs: deregisterAfterMs };
  return health.checks
    .flatMap(({ removal }): RemovalTimeout[] =>
      removal?.failingSinceMs === undefined
        ? []
        : [{ sinceMs: removal.failingSinceMs, afterMs: removal.afterMs }],
    )
    .toSorted((one, other) => one.sinceMs + one.afterMs - (other.sinceMs + other.afterMs))[0];
}
