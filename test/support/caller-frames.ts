// One sample of each peer frame for callers and drain blockers.
import type { CallerFrame } from '../../src/core/ports/peer-protocol.ts';
import { revision } from '../../src/shared/lib/ids.ts';

const scope = { namespace: 'a', service: 'b' };
const client = { name: 'c', principal: 'd', address: 'e', api: 'xds', software: 'f' } as const;
const usage = { streams: 1, drainsWait: true, behindMs: 2, inUse: ['h'], idleMs: 3 };
const rows = [{ ...scope, ...client, guess: 'g', ...usage }];
const query = { ...scope, caller: 'c', mayOperate: [scope], mayRead: [], after: 'd', limit: 5 };

export const callerFrames: readonly CallerFrame[] = [
  { kind: 'blockersRequest', id: 27, namespace: 'a', instanceId: 'b', revision: revision(9) },
  { kind: 'blockersResponse', id: 27, blockers: ['a'] },
  { kind: 'callersRequest', id: 28, ...query },
  { kind: 'callersResponse', id: 28, rows, observedMs: 4, evicted: false },
];
