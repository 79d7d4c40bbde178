// Counts and times the requests of all listeners, and logs rejected registrations, which a client
// that ignores responses would never notice.
import { Histogram } from '../../shared/lib/histogram.ts';
import { maskTokens } from '../../shared/model/access/token-text.ts';
import type { ThrottledLog } from '../../shared/telemetry/throttled-log.ts';

export type ApiName = 'grpc' | 'http' | 'consul';
/** Records one finished request. `code` is a gRPC status name or an HTTP status. */
export type RecordRequest = (code: string, durationMs: number) => void;

interface Series {
  readonly labels: Readonly<Record<'api' | 'method' | 'code', string>>;
  readonly durations: Histogram;
}

interface Rejection {
  readonly method: string;
  readonly code: string;
  readonly host: string | undefined;
  readonly error: unknown;
}

const REGISTRATION = /\/register(?:\/?batch)?$/i;
const MAX_FIELD_LENGTH = 128;

export class RequestMetrics {
  readonly series: Series[] = [];
  readonly #warn: ThrottledLog;

  constructor(warn: ThrottledLog) {
    this.#warn = warn;
  }

  /** Call once per method. Its name must not come from a client, which keeps the series bounded. */
  recorder(api: ApiName, method: string): RecordRequest {
    const byCode = new Map<string, Histogram>();
    return (code, durationMs) => {
      let durations = byCode.get(code);
      if (durations === undefined) {
        durations = new Histogram();
        byCode.set(code, durations);
        this.series.push({ labels: { api, method, code }, durations });
      }
      durations.add(durationMs);
    };
  }

  /** Logs the field but not the message, which may quote a secret from the request. */
  rejected({ method, code, host = '', error }: Rejection): void {
    if (!REGISTRATION.test(method)) return;
    const field = (error as { readonly field?: string } | undefined)?.field;
    this.#warn('rejected a registration', host, {
      event: 'registration_rejected',
      method,
      reason: code,
      // The name of an unknown field comes from the request too.
      field: field && maskTokens(field).slice(0, MAX_FIELD_LENGTH),
    });
  }
}
