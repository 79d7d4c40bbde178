// The reasons by which the audit log shows what set an instance's maintenance mode
// (docs/design/health.md). Later versions must recognize them, and the state machine depends on
// both.

/** Starts the reason of every change by host maintenance. */
export const HOST_REASON = 'host_maintenance';
/** Starts the reason of any other request for a maintenance mode that was already on. */
export const SEPARATE_REASON = 'separate_maintenance';

export const withCode = (code: string, reason: string): string =>
  reason === '' ? code : `${code}: ${reason}`;

export const hasCode = (code: string, reason: string): boolean =>
  reason === code || reason.startsWith(`${code}: `);
