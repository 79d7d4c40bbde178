// How long a new holder waits, for each history of its lease (G28).
import { expect, test } from 'vitest';
import { ClientError, ElectionView, Lease } from '../../../../src/client/index.ts';
import type { RegistryCalls } from '../../../../src/client/core/registry-api.ts';
import { lockDelayMs } from '../../../../src/client/election/lock-delay.ts';
import { ManualClock } from '../../../../src/client/testing/manual-clock.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';

const ID = 'billing:active';
const TTL_MS = 10_000;
const RESTORED = 2 ** 40;
const RELEASED = 'lease_released: the process is stopping';
const OPERATOR = '10.0.0.9';

const entry = (kind: string, token: number, reason = '', from = '', ttl_ms = TTL_MS) => {
  const instance = { instance_id: ID, generation: String(token), ttl_ms };
  return { reason, from, change: { kind, reason, instance } };
};
type Entry = ReturnType<typeof entry>;

/** One tenure, oldest entry first. */
const tenure = (token: number, reason: string, from = '', ttlMs = TTL_MS): Entry[] => [
  entry('PUT', token, '', '', ttlMs),
  entry('REMOVE', token, reason, from, ttlMs),
];

interface Case {
  /** The audit log before the acquisition, oldest first. */
  readonly before?: readonly Entry[];
  readonly after?: readonly Entry[];
  readonly token?: number;
  /** The number of History calls that succeed. */
  readonly reads?: number;
  /** What the watch has reported, by revision. */
  readonly watched?: readonly (readonly [number, Entry])[];
}

async function delayOf({ before = [], after = [], token = 100, ...given }: Case): Promise<number> {
  let { reads = Number.POSITIVE_INFINITY } = given;
  const entries = [...before, entry('PUT', token), ...after].toReversed();
  const runtime = new ManualClock();
  const api = {
    runtime,
    register: () => Promise.resolve({ generation: String(token) }),
    history: ({ page_size: size }: { page_size: number }) =>
      reads-- > 0
        ? Promise.resolve({ entries: entries.slice(0, size) })
        : Promise.reject(new ClientError('no quorum', { fate: 'retry', status: 'UNAVAILABLE' })),
  } as unknown as RegistryCalls;
  const view = new ElectionView('billing', runtime);
  for (const [revision, { change }] of given.watched ?? [])
    view.apply({ revision, changes: [change] } as unknown as WatchResponse__Output);
  const spec = { instance_id: ID, host: '127.0.0.1', port: 1, ttl_ms: TTL_MS };
  const lease = new Lease(api, spec, () => '');
  await lease.acquire({}, undefined, {});
  return lockDelayMs(api, lease, view, new AbortController().signal);
}

test.each<[string, Case]>([
  ['the first holder', {}],
  ['a planned release', { before: tenure(1, RELEASED, OPERATOR) }],
  ['a release after a failure', { before: tenure(1, 'lease_failed: any wording', OPERATOR) }],
  ['an expiry', { before: tenure(1, 'ttl_expired') }],
  ['a release that covers a removal', { before: [...tenure(1, ''), ...tenure(5, RELEASED)] }],
  [
    'a release in the preceding revision, without a read',
    {
      reads: 0,
      watched: [
        [1, entry('PUT', 1)],
        [99, entry('REMOVE', 1, RELEASED)],
      ],
    },
  ],
])('no delay follows %s', async (_, given) => {
  expect(await delayOf(given)).toBe(0);
});

test.each<[string, Case]>([
  ['a deregistration', { before: tenure(1, 'deregistered', OPERATOR) }],
  ['a replacement', { before: [entry('PUT', 1)] }],
  ['abandoned work', { before: tenure(1, 'lease_abandoned: the work did not stop') }],
  ['a reason that only mentions a code', { before: tenure(1, 'not lease_released: yet') }],
  ['a deregistration that claims an expiry', { before: tenure(1, 'ttl_expired', OPERATOR) }],
  ['a status change that claims a release', { before: [entry('PUT', 1, RELEASED, OPERATOR)] }],
  ['a shorter lease', { before: tenure(1, 'deregistered', OPERATOR, 2000) }],
  ['a failed History call', { before: tenure(1, RELEASED), reads: 0 }],
  ['a holder that the audit log has evicted', { watched: [[1, entry('PUT', 1)]] }],
  [
    'a holder in a cluster that an empty one has replaced',
    {
      watched: [
        [500, entry('PUT', 500)],
        [1, entry('REMOVE', 500)],
      ],
    },
  ],
  ['a restore without history', { token: RESTORED + 100 }],
  ['a release before a restore', { before: tenure(1, RELEASED), token: RESTORED + 100 }],
  ['an expiry before a restore', { before: tenure(1, 'ttl_expired'), token: RESTORED + 100 }],
  [
    'a deregistration, whatever later holders state',
    { before: tenure(1, ''), after: tenure(200, RELEASED) },
  ],
  [
    'a holder that the watch missed after a release',
    {
      before: [...tenure(1, RELEASED), ...tenure(98, '')],
      watched: [
        [1, entry('PUT', 1)],
        [97, entry('REMOVE', 1, RELEASED)],
      ],
    },
  ],
  [
    'a watched holder in the revision of a release',
    {
      before: [entry('PUT', 99)],
      watched: [
        [99, entry('REMOVE', 1, RELEASED)],
        [99, entry('PUT', 99)],
      ],
    },
  ],
  [
    'a watched deregistration',
    {
      before: tenure(1, ''),
      watched: [
        [1, entry('PUT', 1)],
        [99, entry('REMOVE', 1)],
      ],
    },
  ],
  [
    'a watched status change that claims a release',
    { before: [entry('PUT', 1)], watched: [[99, entry('PUT', 1, RELEASED)]] },
  ],
])('one TTL follows %s', async (_, given) => {
  expect(await delayOf(given)).toBe(TTL_MS);
});

test("a longer TTL of the earlier holder applies, also if History's second page fails", async () => {
  const before = tenure(1, 'deregistered', OPERATOR, 60_000);
  expect([await delayOf({ before }), await delayOf({ before, reads: 1 })]).toEqual([
    60_000, 60_000,
  ]);
});

test('a holder that expired during its own delay shortens it only by its TTL', async () => {
  const before = [...tenure(1, '', OPERATOR, 60_000), ...tenure(5, 'ttl_expired')];
  expect(await delayOf({ before })).toBe(50_000);
});
