// G4 in the state machine: a write retried with its request_id is applied once and returns the same
// result.
import { describe, expect, test } from 'vitest';
import {
  deduplicationKey,
  fingerprintKey,
} from '../../../../../src/core/registry/codec/record-codec.ts';
import type { ApplyResult, CommandBody } from '../../../../../src/core/registry/index.ts';
import {
  deregister,
  NONE,
  register,
  registerBatch,
  rev,
  type Session,
  sessionOf,
  setStatus,
} from '../fixtures.ts';

const WINDOW_MS = 600_000;

function dedupKeys(session: Session): readonly string[] {
  session.contents();
  return [...session.stored.keys()].filter((key) => key.startsWith('d/'));
}

test.for([
  ['recordChecks', 'verdict'],
  ['markMissedTtl', 'silence'],
  ['allocateVirtualAddresses', 'allocate'],
] as const)('the keys of %s keep the stored name %s', ([kind, stored]) => {
  expect(deduplicationKey(kind, undefined, 'r')).toBe(`d/${stored}/r`);
  expect(deduplicationKey(kind, rev(3), 'r')).toBe(`d/${stored}.3/r`);
  expect(fingerprintKey(kind, 'f', 'r')).toBe(`d/${stored}.of-f/r`);
});

describe('G4: exactly once by request_id', () => {
  const cases: readonly {
    readonly name: string;
    readonly before: readonly CommandBody[];
    readonly body: CommandBody;
    readonly first: ApplyResult;
  }[] = [
    {
      name: 'a registration',
      before: [],
      body: register({ instanceId: 'a' }),
      first: { kind: 'registered', revision: rev(1), generations: [rev(1)] },
    },
    {
      name: 'an unchanged registration',
      before: [register({ instanceId: 'a' })],
      body: register({ instanceId: 'a' }),
      first: { kind: 'registered', revision: rev(1), generations: [rev(1)] },
    },
    {
      name: 'a batch',
      before: [register({ instanceId: 'b' })],
      body: registerBatch({ instanceId: 'a' }, { instanceId: 'b' }),
      first: { kind: 'registered', revision: rev(2), generations: [rev(2), rev(1)] },
    },
    {
      name: 'a deregistration',
      before: [register({ instanceId: 'a' })],
      body: deregister('a'),
      first: { kind: 'deregistered', revision: rev(2), existed: true },
    },
    {
      name: 'existed = false',
      before: [],
      body: deregister('a'),
      first: { kind: 'deregistered', revision: NONE, existed: false },
    },
    {
      name: 'a stale generation',
      before: [register({ instanceId: 'a' })],
      body: deregister('a', 7),
      first: { kind: 'generationNotCurrent', revision: rev(1), current: rev(1) },
    },
    {
      name: 'a status',
      before: [register({ instanceId: 'a' })],
      body: setStatus('a', { maintenance: true }),
      first: { kind: 'statusSet', revision: rev(2) },
    },
    {
      name: 'not found',
      before: [],
      body: setStatus('a', { maintenance: true }),
      first: { kind: 'notFound', revision: NONE },
    },
  ];

  test.for(cases)(
    '$name: a retry returns the first result and changes nothing, also after a restart',
    ({ before, body, first }) => {
      let session = sessionOf();
      for (const earlier of before) session.apply(earlier);
      expect(session.apply(body, { requestId: 'r' }).result).toEqual(first);
      // Change the state, so that reapplying the command would give a different result.
      session.apply(deregister('a'));
      session.apply(register({ instanceId: 'a', port: 99 }));
      for (let replay = 0; replay < 2; replay++) {
        const { revision } = session.registry;
        expect(session.apply(body, { requestId: 'r' })).toEqual({
          result: first,
          group: undefined,
        });
        expect(session.registry.revision).toBe(revision);
        session = sessionOf({}, session.contents());
      }
    },
  );

  test('a rejection for too many instances is deduplicated too', () => {
    const { apply } = sessionOf({ maxInstances: 1 });
    apply(register({ instanceId: 'a' }));
    const rejected = apply(register({ instanceId: 'b' }), { requestId: 'r' }).result;
    expect(rejected.kind).toBe('tooManyInstances');
    apply(deregister('a'));
    expect(apply(register({ instanceId: 'b' }), { requestId: 'r' }).result).toEqual(rejected);
  });

  test('a retried Register never revives an instance that was deregistered since', () => {
    const { apply, registry } = sessionOf();
    apply(register({ instanceId: 'a' }), { requestId: 'r' });
    apply(deregister('a'));
    apply(register({ instanceId: 'a' }), { requestId: 'r' });
    expect(registry.get('default', 'a')).toBeUndefined();
  });

  test('the same id with another body is rejected, and the first result is kept', () => {
    const { apply, registry } = sessionOf();
    const first = apply(register({ instanceId: 'a' }), { requestId: 'r' }).result;
    const other = apply(register({ instanceId: 'a', port: 2 }), { requestId: 'r' });
    expect(other).toEqual({
      result: { kind: 'requestIdReused', revision: rev(1) },
      group: undefined,
    });
    expect(registry.get('default', 'a')?.generation).toBe(1);
    expect(apply(register({ instanceId: 'a' }), { requestId: 'r' }).result).toEqual(first);
  });

  test('request ids are scoped by command kind', () => {
    const { apply, registry } = sessionOf();
    apply(register({ instanceId: 'a' }), { requestId: 'r' });
    apply(setStatus('a', { maintenance: true }), { requestId: 'r' });
    apply(deregister('a'), { requestId: 'r' });
    expect(registry.revision).toBe(3);
  });

  test('request ids with arbitrary characters do not collide', () => {
    const session = sessionOf();
    const ids = ['a', 'a/b', '/', 'ü', '😀', ' '];
    for (const [n, requestId] of ids.entries()) {
      session.apply(register({ instanceId: `i${n}` }), { requestId });
    }
    const restarted = sessionOf({}, session.contents());
    for (const [n, requestId] of ids.entries()) {
      const { result } = restarted.apply(register({ instanceId: `i${n}` }), { requestId });
      expect(result).toMatchObject({ generations: [n + 1] });
    }
    expect(restarted.registry.revision).toBe(ids.length);
  });
});

describe('the deduplication window', () => {
  test('ends after 10 minutes of registry time, after which the id can be reused', () => {
    const { apply, registry } = sessionOf();
    const body = register({ instanceId: 'a' });
    apply(body, { requestId: 'r', registryTimeMs: 1_000 });
    apply(deregister('a'), { registryTimeMs: 1_000 });
    const last = { requestId: 'r', registryTimeMs: 1_000 + WINDOW_MS - 1 };
    expect(apply(body, last).result).toMatchObject({ revision: 1 });
    const expired = { requestId: 'r', registryTimeMs: 1_000 + WINDOW_MS };
    expect(apply(body, expired).result).toMatchObject({ revision: 3 });
    expect(registry.get('default', 'a')?.generation).toBe(3);
    // The new result starts a new window.
    const later = { requestId: 'r', registryTimeMs: 1_000 + 2 * WINDOW_MS - 1 };
    expect(apply(body, later).result).toMatchObject({ revision: 3 });
  });

  test('is not extended by retries', () => {
    const { apply } = sessionOf();
    apply(deregister('a'), { requestId: 'r', registryTimeMs: 0 });
    apply(deregister('a'), { requestId: 'r', registryTimeMs: WINDOW_MS - 1 });
    apply(register({ instanceId: 'a' }), { registryTimeMs: WINDOW_MS - 1 });
    const { result } = apply(deregister('a'), { requestId: 'r', registryTimeMs: WINDOW_MS });
    expect(result).toMatchObject({ existed: true });
  });

  test('never moves back: an older header time counts as the current time', () => {
    const { apply, registry } = sessionOf();
    apply(deregister('a'), { registryTimeMs: 5_000 });
    apply(deregister('a'), { requestId: 'r', registryTimeMs: 1_000 });
    expect(registry.meta().registryTimeMs).toBe(5_000);
    const body = register({ instanceId: 'a' });
    apply(body, { registryTimeMs: 4_000 + WINDOW_MS });
    const replay = apply(deregister('a'), { requestId: 'r', registryTimeMs: 0 });
    expect(replay.result).toMatchObject({ existed: false });
  });

  test('holds a bounded number of results and evicts the oldest first', () => {
    const session = sessionOf({ dedupEntries: 3 });
    for (const id of ['r1', 'r2', 'r3', 'r4']) session.apply(deregister('a'), { requestId: id });
    expect(dedupKeys(session)).toEqual(['r2', 'r3', 'r4'].map((id) => `d/deregister/${id}`));
    session.apply(register({ instanceId: 'a' }));
    expect(session.apply(deregister('a'), { requestId: 'r2' }).result).toMatchObject({
      existed: false,
    });
    expect(session.apply(deregister('a'), { requestId: 'r1' }).result).toMatchObject({
      existed: true,
    });
  });

  test('evicts a bounded number of entries per command, and never returns an expired one', () => {
    const session = sessionOf();
    for (let n = 0; n < 200; n++) session.apply(deregister('a'), { requestId: `r${n}` });
    session.apply(register({ instanceId: 'a' }), { registryTimeMs: WINDOW_MS });
    const left = dedupKeys(session).length;
    expect(left).toBeGreaterThan(0);
    expect(left).toBeLessThan(200);
    // r199 is still in the table, but has expired.
    expect(session.apply(deregister('a'), { requestId: 'r199' }).result).toMatchObject({
      existed: true,
    });
    for (let n = 0; n < 10; n++) session.apply(deregister('zz'));
    expect(dedupKeys(session)).toEqual(['d/deregister/r199']);
  });

  test('keeps its eviction order across a restart, also with an empty table', () => {
    const limits = { dedupEntries: 2 };
    let restarted = sessionOf(limits);
    const steady = sessionOf(limits);
    for (const [n, registryTimeMs] of [0, 0, 0, WINDOW_MS, 0, 0, 0, 3 * WINDOW_MS, 0].entries()) {
      const header = { requestId: `r${9 - n}`, registryTimeMs };
      restarted.apply(deregister('a'), header);
      steady.apply(deregister('a'), header);
      // A command without a request id evicts entries but adds none.
      const quiet = { registryTimeMs: registryTimeMs + WINDOW_MS / 2 };
      restarted.apply(deregister('a'), quiet);
      steady.apply(deregister('a'), quiet);
      expect(restarted.registry.meta()).toEqual(steady.registry.meta());
      restarted = sessionOf(limits, restarted.contents());
      steady.contents();
      expect(new Map(restarted.stored)).toEqual(new Map(steady.stored));
    }
  });
});
