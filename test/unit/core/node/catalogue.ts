// A registry driven by short commands, for tests of the code that reads it.
import { revision } from '../../../../src/shared/lib/ids.ts';
import {
  type ApplyOutcome,
  type CommandBody,
  createRegistry,
  type Lifecycle,
  type Registry,
  registryDefaults,
  type RegisterItem,
} from '../../../../src/core/registry/index.ts';
import { itemOf as anyItem } from '../registry/fixtures.ts';

interface Registration {
  readonly id: string;
  /** Default 's0'. */
  readonly service?: string;
  /** Default 'default'. */
  readonly namespace?: string;
  /** Default 30 000. */
  readonly ttlMs?: number;
  /** Default 'serving'. */
  readonly lifecycle?: Lifecycle;
  /** Distinguishes two registrations of one id. Default 80. */
  readonly port?: number;
  /** Bytes of metadata, to make a record large. Default 0. */
  readonly padding?: number;
}

export interface Catalogue {
  readonly registry: Registry;
  apply(body: CommandBody): ApplyOutcome;
  register(...registrations: readonly Registration[]): ApplyOutcome;
  deregister(id: string, reason?: string): ApplyOutcome;
  setLifecycle(id: string, lifecycle: Lifecycle): ApplyOutcome;
  setMaintenance(id: string, maintenance: boolean): ApplyOutcome;
}

export function createCatalogue(): Catalogue {
  const registry = createRegistry(registryDefaults);
  const apply = (body: CommandBody): ApplyOutcome => {
    const header = {
      registryTimeMs: 0,
      unixTimeMs: 1_800_000_000_000,
      actor: 'test',
      from: '',
      requestId: '',
      limits: registryDefaults,
    };
    return registry.apply({ header, fingerprint: '', body });
  };
  const setStatus = (id: string, lifecycle?: Lifecycle, maintenance?: boolean): ApplyOutcome =>
    apply({
      kind: 'setStatus',
      namespace: 'default',
      instanceId: id,
      generation: revision(0),
      lifecycle,
      maintenance,
      reason: '',
    });
  return {
    registry,
    apply,
    register: (...registrations) =>
      apply({ kind: 'registerBatch', items: registrations.map(itemOf) }),
    deregister: (id, reason = 'deregistered') =>
      apply({
        kind: 'deregister',
        namespace: 'default',
        instanceId: id,
        generation: revision(0),
        reason,
      }),
    setLifecycle: (id, lifecycle) => setStatus(id, lifecycle),
    setMaintenance: (id, maintenance) => setStatus(id, undefined, maintenance),
  };
}

function itemOf({ id, namespace = 'default', ...more }: Registration): RegisterItem {
  const { service: serviceName = 's0', lifecycle = 'serving', ttlMs = 30_000, port = 80 } = more;
  const padding = 'x'.repeat(more.padding ?? 0);
  const metadata = new Map(padding === '' ? [] : [['padding', padding]]);
  const address = { host: '127.0.0.1', port };
  return anyItem({
    namespace,
    serviceName,
    instanceId: id,
    lifecycle,
    ttlMs,
    metadata,
    ...address,
  });
}

export { selectorOf as selector } from '../registry/fixtures.ts';
