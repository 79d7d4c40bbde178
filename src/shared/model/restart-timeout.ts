// The restart timeout: how long callers hold requests after a service's last instance has left.

/** The metadata key. Its value is a decimal number of milliseconds. */
export const RESTART_TIMEOUT_KEY = 'rollcall.restart-timeout-ms';
export const MAX_RESTART_TIMEOUT_MS = 3_600_000;
