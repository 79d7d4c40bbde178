// Chooses the service of each HTTP request.
import type { AttemptsParts } from './http-attempts.ts';
import type { Fields } from './http-fields.ts';
import type { Rejection } from './http-request.ts';
import type { RouteStatus } from './route.ts';

export interface HttpRouter {
  readonly status: RouteStatus;
  /** `host` is '' if the request has none. */
  find(host: string, fields: Fields): AttemptsParts | Rejection;
  /** Closes the idle connections to instances. */
  close(): void;
}

/** Sends every request to one service. */
export const fixedRouter = (target: AttemptsParts): HttpRouter => ({
  status: target.route,
  find: () => target,
  close: () => target.pool.close(),
});
