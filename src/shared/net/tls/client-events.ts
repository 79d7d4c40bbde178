// Warnings to a client about its own certificate, issued while its calls still succeed.
import { expiryText } from '../../model/access/grant-expiry.ts';
import { timeAgo } from '../../text/time-text.ts';
import type { TlsEvents } from './tls-files.ts';

/** Each message is one sentence without a final period. */
export const clientEvents = (warn: (message: string) => void, remedy?: string): TlsEvents => ({
  remedy,
  onExpiring(notAfter) {
    const [expiresAtMs, nowMs] = [Date.parse(notAfter), Date.now()];
    const expiry =
      expiresAtMs > nowMs
        ? expiryText({ createdAtMs: 0, expiresAtMs }, nowMs)
        : `expired ${timeAgo(expiresAtMs, nowMs)}`;
    warn(`the client certificate ${expiry}: ${remedy ?? 'rotate it'}`);
  },
  onRejected: (reason) =>
    warn(`failed to reload the certificate files, keeping the previous ones: ${reason}`),
});
