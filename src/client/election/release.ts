// What a holder states when it deregisters its lease, and how a successor reads that.
import {
  isStandby,
  READS_CODES_KEY,
  type ReleaseCode,
  releaseCodeOf,
} from '../../shared/model/election.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';

export interface Release {
  readonly code: ReleaseCode;
  /** For people. */
  readonly text: string;
}

/** The only release that candidates of 0.6.0 send and recognize. It is part of the protocol. */
const legacyReason = (token: string): string => `released by the holder of token ${token}`;

const statesStop = (code: ReleaseCode | undefined): boolean =>
  code === 'lease_released' || code === 'lease_failed';

/** The reason of the deregistration, in the form that every standby among `records` reads. */
export function releaseReason(
  { code, text }: Release,
  token: string,
  records: Iterable<Instance__Output>,
): string {
  const hasOldStandby = [...records].some(
    (one) => isStandby(one) && !(READS_CODES_KEY in one.metadata),
  );
  return hasOldStandby && statesStop(code) ? legacyReason(token) : `${code}: ${text}`;
}

/** True if the holder of `token` has stated that it and all earlier holders have stopped. */
export const isReleased = (reason: string, token: string): boolean =>
  statesStop(releaseCodeOf(reason)) || reason === legacyReason(token);
