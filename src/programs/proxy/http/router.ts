// Chooses the service of each HTTP request.
import { parseHost } from '../discovery/host-names.ts';
import type { AttemptsParts } from './attempts.ts';
import type { Fields } from './fields.ts';
import type { Rejection } from './rejection.ts';
import type { RouteStatus } from '../route.ts';

export interface HttpRouter {
  readonly status: RouteStatus;
  /** `host` is '' if the request has none. */
  find(host: string, fields: Fields): AttemptsParts | Rejection;
  /** False if a CONNECT to `host` is meant for an instance, which is then a web proxy itself. */
  answersConnect(host: string): boolean;
  /** Closes the idle connections to instances. */
  close(): void;
}

/** Sends every request to one service. */
export const fixedRouter = (target: AttemptsParts): HttpRouter => ({
  status: target.route,
  find: () => target,
  answersConnect(host) {
    const { service, namespace } = target.route.name;
    const named = parseHost(host);
    return named?.service === service && (named.namespace ?? namespace) === namespace;
  },
  close: () => target.pool.close(),
});
