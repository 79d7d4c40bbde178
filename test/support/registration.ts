// Builds a valid registration command with default values.
import { revision, type Revision } from '../../src/shared/lib/ids.ts';
import type { CommandBody } from '../../src/core/registry/index.ts';
import { itemOf } from '../unit/core/registry/fixtures.ts';

export interface RegisterOptions {
  readonly service?: string;
  readonly port?: number;
  readonly ttlMs?: number;
  readonly requestId?: string;
  readonly ifGeneration?: Revision;
}

export function registration(instanceId: string, more: RegisterOptions = {}): CommandBody {
  const { service: serviceName = 'payments', port = 8080, ttlMs = 30_000 } = more;
  const item = itemOf({ instanceId, serviceName, port, ttlMs });
  return { kind: 'register', item, ifGeneration: more.ifGeneration ?? revision(0) };
}

/** Removes any generation of an instance in the default namespace. */
export const deregistration = (instanceId: string, reason = ''): CommandBody => ({
  kind: 'deregister',
  namespace: 'default',
  instanceId,
  generation: revision(0),
  reason,
});
