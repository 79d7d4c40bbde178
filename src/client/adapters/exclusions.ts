// Explains why this client excludes healthy instances: its filters and circuit breakers.
import type { Reason } from '../discovery/explanation.ts';
import type { Instance } from '../discovery/instance.ts';

export interface Exclusion {
  readonly instance: Instance;
  /** Completes the sentence "<id> gets no traffic from this client: ". */
  readonly why: string;
}

export const exclusionReason = ({ instance: { id, status }, why }: Exclusion): Reason => ({
  id,
  status,
  sentence: `${id} gets no traffic from this client: ${why}.`,
});

/** Describes an open circuit breaker. A cooldown of 0 means that a probe is allowed now. */
export function breakerReason(cooldownLeftMs: number): string {
  const seconds = Math.ceil(cooldownLeftMs / 1000);
  const when = seconds === 0 ? 'with the next request' : `in ${seconds} s`;
  return `its circuit breaker is open, and the next attempt is ${when}`;
}
