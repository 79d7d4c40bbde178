// Maintains the listeners on each virtual address: one for the service's main port and one for each
// named port.
import type { ServiceSummary__Output } from '../../../shared/schema/gen/rollcall/v1/ServiceSummary.ts';
import type { ListenAddress, RouteName } from '../events.ts';
import { KEEP_ROUTE_MS } from '../route.ts';

export type VirtualService = Pick<
  ServiceSummary__Output,
  'namespace' | 'service_name' | 'virtual_address' | 'virtual_port' | 'virtual_ports'
>;

interface Closable {
  /** True while clients are held for a successor. */
  readonly isWaiting?: boolean;
  close(): void;
}

interface OpenListener {
  readonly name: RouteName;
  readonly listener: Closable;
  /** When the service was first missing from the registry's list. */
  missingSinceMs: number | undefined;
}

export interface VirtualListenersParts {
  readonly open: (name: RouteName, at: ListenAddress) => Closable;
  readonly isWanted: (name: RouteName) => boolean;
  readonly now: () => number;
}

export class VirtualListeners {
  readonly #parts: VirtualListenersParts;
  readonly #listeners = new Map<string, OpenListener>();

  constructor(parts: VirtualListenersParts) {
    this.#parts = parts;
  }

  /** `services` is the complete list of services that have instances. */
  update(services: readonly VirtualService[]): void {
    const nowMs = this.#parts.now();
    const wanted = new Map(
      services.flatMap(listenAddresses).filter(([, { name }]) => this.#parts.isWanted(name)),
    );
    for (const [key, open] of this.#listeners) {
      const next = wanted.get(key);
      if (next !== undefined && isSameRoute(next.name, open.name)) open.missingSinceMs = undefined;
      else {
        open.missingSinceMs ??= nowMs;
        // Close immediately if the address now belongs to another service.
        const mayReturn = nowMs - open.missingSinceMs < KEEP_ROUTE_MS || open.listener.isWaiting;
        if (next === undefined && mayReturn) continue;
        open.listener.close();
        this.#listeners.delete(key);
      }
    }
    for (const [key, { name, at }] of wanted) {
      if (this.#listeners.has(key)) continue;
      this.#listeners.set(key, {
        name,
        listener: this.#parts.open(name, at),
        missingSinceMs: undefined,
      });
    }
  }
}

interface RouteAddress {
  readonly name: RouteName;
  readonly at: ListenAddress;
}

/**
 * Returns the service's listen addresses. If several named ports have the same number, the first
 * one wins.
 */
function listenAddresses(service: VirtualService): readonly (readonly [string, RouteAddress])[] {
  const { namespace, service_name, virtual_address: host, virtual_port } = service;
  if (host === '') return [];
  const ports = new Map<number, string | undefined>([[virtual_port, undefined]]);
  for (const [name, port] of Object.entries(service.virtual_ports)) {
    ports.getOrInsert(port, name);
  }
  // Port 0 means that no instance has a main port. Listening on it would open a random port.
  ports.delete(0);
  return [...ports].map(([number, port]) => {
    const name = { namespace, service: service_name, port };
    return [`${host}:${number}`, { name, at: { host, port: number } }];
  });
}

const isSameRoute = (one: RouteName, other: RouteName): boolean =>
  one.namespace === other.namespace && one.service === other.service && one.port === other.port;
