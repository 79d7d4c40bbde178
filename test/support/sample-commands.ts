// The commands in the sample frames of peer-frames.ts.
import { revision } from '../../src/shared/lib/ids.ts';
import type { CommandBody, RegisterItem } from '../../src/core/registry/index.ts';

export const key = { namespace: 'default', instanceId: 'payments-1' };

const item: RegisterItem = {
  namespace: 'default',
  serviceName: 'payments',
  instanceId: 'payments-1',
  lifecycle: 'serving',
  ttlMs: 10_000,
  body: Uint8Array.of(10, 4, 20, 5),
};

export const sampleBodies: readonly CommandBody[] = [
  { kind: 'register', item, ifGeneration: revision(0) },
  {
    kind: 'registerBatch',
    items: [item, { ...item, instanceId: 'payments-2', lifecycle: 'starting' }],
  },
  { kind: 'deregister', ...key, generation: revision(12), reason: 'scaled in' },
  {
    kind: 'setStatus',
    ...key,
    generation: revision(12),
    lifecycle: 'draining',
    maintenance: undefined,
    reason: '',
  },
  {
    kind: 'setStatus',
    ...key,
    generation: revision(0),
    lifecycle: undefined,
    maintenance: true,
    reason: 'disk swap',
  },
  {
    kind: 'expire',
    items: [{ ...key, generation: revision(12) }],
  },
];
