// Without mTLS, the cluster's UUID admits a peer, so Status gives most clients a digest of it.
import { createHash } from 'node:crypto';

/** Has the form of a UUID, which older clients compare in the same way. */
export const clusterDigest = (uuid: string): string =>
  uuid && createHash('sha256').update(`rollcall cluster ${uuid}`).digest('hex').slice(0, 32);

/** Each value is a UUID or its digest. */
export const isSameCluster = (one: string, other: string): boolean =>
  one === other || clusterDigest(one) === other || one === clusterDigest(other);
