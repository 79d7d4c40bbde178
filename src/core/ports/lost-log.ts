// Derives the new identity of a data directory that has lost its log (docs/design/storage.md).
// Pure, so that on-disk storage and the simulator share it.
import { type LostLog, MAX_LOG_LOSSES } from './peer-protocol.ts';

/** The identity before the log was lost. */
export interface FormerIdentity {
  readonly incarnation: string;
  /** '' if the node's own log did not list it as a member yet. */
  readonly clusterUuid: string;
  /** Set if the node was already rejoining after an earlier loss. */
  readonly replaces?: LostLog | undefined;
}

export type LogLossPlan =
  /**
   * The data directory gets the new id `incarnation`; the former incarnation is never used again.
   */
  | { readonly kind: 'rejoin'; readonly incarnation: string; readonly lost: LostLog }
  /** The node cannot rejoin. `reason` explains why in one sentence. */
  | { readonly kind: 'cannotRejoin'; readonly reason: string };

/**
 * Decides whether and how the node rejoins. The plan lists every incarnation lost since the node
 * was last a member according to its own log, because the cluster may still have any of them as a
 * member. `members` are the currently known peers, which are merged with those known at earlier
 * losses. `incarnation` is the new incarnation.
 */
export function planLogLoss(
  former: FormerIdentity,
  { found, members }: Pick<LostLog, 'found' | 'members'>,
  incarnation: string,
): LogLossPlan {
  const { replaces } = former;
  const prior = former.clusterUuid === '' ? replaces : undefined;
  const clusterUuid = prior?.clusterUuid ?? former.clusterUuid;
  if (clusterUuid === '') {
    return {
      kind: 'cannotRejoin',
      reason: 'this node has not joined a cluster yet: start it with an empty data directory',
    };
  }
  const incarnations = [former.incarnation, ...(prior?.incarnations ?? [])];
  if (incarnations.length > MAX_LOG_LOSSES) {
    const problem = `this node lost its log ${MAX_LOG_LOSSES} times before it could rejoin`;
    return { kind: 'cannotRejoin', reason: `${problem}: replace the disk` };
  }
  const known = new Map([...(prior?.members ?? []), ...members].map((one) => [one.nodeId, one]));
  if (known.size === 0) {
    return {
      kind: 'cannotRejoin',
      reason: 'no other member is known that could readmit this node',
    };
  }
  return {
    kind: 'rejoin',
    incarnation,
    lost: { incarnations, clusterUuid, members: [...known.values()], found },
  };
}
