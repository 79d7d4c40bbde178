// What a holder states when it deregisters its lease, and how a successor reads that.
import { type ReleaseCode, releaseCodeOf } from '../../shared/model/election/election.ts';

export interface Release {
  readonly code: ReleaseCode;
  /** For people. */
  readonly text: string;
}

/** The reason of the deregistration. */
export const releaseReason = ({ code, text }: Release): string => `${code}: ${text}`;

/** True if the holder has stated that it and all earlier holders have stopped. */
export function isReleased(reason: string): boolean {
  const code = releaseCodeOf(reason);
  return code === 'lease_released' || code === 'lease_failed';
}
