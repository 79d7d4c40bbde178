// Reports each HTTP request to the request metrics, under the pattern of its route.
import type { ServerResponse } from 'node:http';
import type { CallContext } from '../auth/caller.ts';
import type { ApiName, RecordRequest } from '../listener/request-metrics.ts';

/** As in nginx: the client closed the connection before the response. */
const CLIENT_CLOSED = '499';

export class RequestTimer {
  readonly #context: CallContext;
  readonly #api: ApiName | undefined;
  readonly #recorders = new Map<string, RecordRequest>();
  readonly #methods = new WeakMap<ServerResponse, string>();

  constructor(context: CallContext, api: ApiName | undefined) {
    this.#context = context;
    this.#api = api;
  }

  start(response: ServerResponse): void {
    const { clock, requests } = this.#context;
    const api = this.#api;
    if (api === undefined || requests === undefined) return;
    const startMs = clock.now();
    response.on('close', () => {
      const method = this.#methods.get(response) ?? 'other';
      const record = this.#recorders.get(method) ?? requests.recorder(api, method);
      this.#recorders.set(method, record);
      record(
        response.headersSent ? String(response.statusCode) : CLIENT_CLOSED,
        clock.now() - startMs,
      );
    });
  }

  /** A request that reaches no route counts as `other`. */
  label(response: ServerResponse, method: string): void {
    this.#methods.set(response, method);
  }
}
