// Tracks registry outages across all SDK components, and reports the start and end once each. A
// certificate error during an outage is also reported, because waiting will not fix it.
import type { ClientError } from './errors/client-error.ts';

export type OutageCause = Pick<ClientError, 'message' | 'isCertificateError'>;

export interface OutageListener {
  readonly onStart: (reason: string) => void;
  readonly onEnd: () => void;
}

/**
 * Returns a key that identifies an error that needs an operator, so that it is reported only once.
 * Returns '' for a transient error.
 */
export function actionableProblem({ fate, message, isCertificateError }: ClientError): string {
  if (fate === 'final') return message;
  return isCertificateError ? 'certificate' : '';
}

export class Outage {
  readonly #listener: OutageListener;
  /** The components that cannot reach the registry. */
  readonly #affected = new Set<object>();
  #isCertError = false;

  constructor(listener: OutageListener) {
    this.#listener = listener;
  }

  markDown(component: object, { message, isCertificateError }: OutageCause): void {
    const isFirst = this.#affected.size === 0;
    this.#affected.add(component);
    if (isFirst || (isCertificateError && !this.#isCertError)) this.#listener.onStart(message);
    this.#isCertError = isCertificateError || (this.#isCertError && !isFirst);
  }

  markUp(component: object): void {
    if (this.#affected.delete(component) && this.#affected.size === 0) this.#listener.onEnd();
  }
}
