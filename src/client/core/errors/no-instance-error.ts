/**
 * Thrown when a service has no instance available for a request. The message summarizes the
 * registered instances and why they receive no traffic.
 */
export class NoInstanceError extends Error {
  override readonly name = 'NoInstanceError';
  readonly code = 'ROLLCALL_NO_INSTANCE';
  readonly service: string;

  constructor(service: string, explanation: string) {
    super(`no instance of ${service}: ${explanation}`);
    this.service = service;
  }
}
