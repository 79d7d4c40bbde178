// Chooses the service of each HTTP request by its host. Only the registry adds routes, so a client
// cannot create a watch or a metric label.
import { isFromBrowser } from '../../../shared/model/access/browser-request.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import type { EmitEvent, RouteName } from '../events.ts';
import { type NamedService, parseHost } from './host-names.ts';
import type { AttemptsParts } from '../http/attempts.ts';
import type { Fields } from '../http/fields.ts';
import { type Rejection, rejection } from '../http/rejection.ts';
import type { HttpRouter } from '../http/router.ts';
import { KEEP_ROUTE_MS, MAX_WATCHED, type Route, RouteStatus } from '../route.ts';
import { keyOf, type ServiceId } from './service-tracker.ts';

export interface HostRouterParts {
  /** The namespace whose services are reachable. `*` selects all. */
  readonly namespace: string;
  readonly createTarget: (name: RouteName) => AttemptsParts;
  readonly now: () => number;
  readonly emit: EmitEvent;
}

interface Entry {
  readonly target: AttemptsParts;
  /** When the service was first missing from the registry's list. */
  missingSinceMs: number | undefined;
}

/** The default zones. Neither can be registered in the public DNS. */
const PRIVATE_ZONES: readonly string[] = ['cluster.local', 'rollcall.internal'];
const MAX_CACHED_HOSTS = 4096;
const MAX_QUOTED_HOST = 100;
const REMEDY = 'use a URL such as http://SERVICE.localhost:PORT/, or send "Host: SERVICE"';

export class HostRouter implements HttpRouter {
  /** Counts the connections, and the requests that name no known service. */
  readonly status: RouteStatus;
  readonly #parts: HostRouterParts;
  readonly #entries = new Map<string, Entry>();
  /** By host as it was sent, so that a request needs no parsing. Has no host of a foreign zone. */
  readonly #cache = new Map<string, AttemptsParts>();
  #hasList = false;
  #zone = '';
  /** The cluster's DNS zone is unknown, or a rejected request suggests that it has changed. */
  needsZone = true;

  constructor(parts: HostRouterParts) {
    const { namespace, emit } = parts;
    this.#parts = parts;
    this.status = new RouteStatus({ namespace, service: '*', port: undefined }, emit);
  }

  get routes(): readonly Route[] {
    return [...this.#entries.values()].map(({ target }) => target.route);
  }

  /** Serves the service from now on, and returns its route. */
  add(id: ServiceId): Route {
    const name = { namespace: id.namespace, service: id.service_name, port: undefined };
    const target = this.#entries.get(keyOf(id))?.target ?? this.#parts.createTarget(name);
    this.#entries.set(keyOf(id), { target, missingSinceMs: undefined });
    if (this.#entries.size <= MAX_WATCHED) target.route.watch();
    return target.route;
  }

  /** `services` is the complete list of services that have instances. */
  update(services: readonly ServiceId[]): void {
    const nowMs = this.#parts.now();
    this.#hasList = true;
    for (const entry of this.#entries.values()) entry.missingSinceMs ??= nowMs;
    for (const service of services) this.add(service);
    for (const [key, { target, missingSinceMs = nowMs }] of this.#entries) {
      if (nowMs - missingSinceMs < KEEP_ROUTE_MS || target.route.isWaiting) continue;
      target.pool.close();
      this.#entries.delete(key);
      this.#cache.clear();
    }
  }

  /** Sets the cluster's DNS zone. */
  setZone(zone: string): void {
    if (zone !== this.#zone) this.#cache.clear();
    this.#zone = zone;
    this.needsZone = false;
  }

  find(host: string, fields: Fields): AttemptsParts | Rejection {
    const cached = this.#cache.get(host);
    if (cached !== undefined) return cached;
    const named = parseHost(host);
    const { zone = this.#zone } = named ?? {};
    // DNS rebinding: a web site can point a name in its own domain at the proxy.
    const isForeign = zone !== this.#zone && !PRIVATE_ZONES.includes(zone);
    const isDenied = isForeign && isFromBrowser((name) => fields.get(name));
    this.needsZone ||= isDenied;
    const found = isDenied ? foreignZone(zone) : this.#resolve(host, named);
    if ('kind' in found) this.status.failed += 1;
    else if (!isForeign) {
      if (this.#cache.size >= MAX_CACHED_HOSTS) this.#cache.clear();
      this.#cache.set(host, found);
    }
    return found;
  }

  answersConnect(): boolean {
    return true;
  }

  close(): void {
    for (const { target } of this.#entries.values()) target.pool.close();
  }

  #resolve(host: string, named: NamedService | undefined): AttemptsParts | Rejection {
    if (host === '') return rejection(400, `the request names no host: ${REMEDY}`);
    const served = this.#parts.namespace;
    if (named === undefined) return misdirected(host);
    const { service, namespace = served === '*' ? DEFAULT_NAMESPACE : served } = named;
    if (served !== '*' && namespace !== served) {
      const remedy = `start it with --namespace ${namespace} or --namespace '*'`;
      return rejection(421, `this proxy serves only the namespace ${served}: ${remedy}`);
    }
    const entry = this.#entries.get(keyOf({ namespace, service_name: service }));
    if (entry !== undefined) return entry.target;
    if (service === 'localhost') return misdirected(host);
    // Not 404, which a client would take for the service's own response.
    const reason = this.#hasList
      ? `there is no service ${service} in namespace ${namespace}: register it, or see rollcall services`
      : `${service} is unknown, because the registry has not responded yet: see the proxy's log`;
    return rejection(503, reason);
  }
}

const misdirected = (host: string): Rejection =>
  rejection(421, `the host "${host.slice(0, MAX_QUOTED_HOST)}" names no service: ${REMEDY}`);

const foreignZone = (zone: string): Rejection =>
  rejection(
    403,
    `browsers may use only the cluster's DNS zone, not "${zone.slice(0, MAX_QUOTED_HOST)}": use that zone, or http://SERVICE.localhost:PORT/`,
  );
