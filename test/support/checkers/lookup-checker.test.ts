// Tests the DNS checker on one small history: a response passes only while it is allowed.
import { expect, test } from 'vitest';
import { putOf, removalOf } from './change-records.ts';
import { checkDnsDrains } from './drain-checker.ts';
import type { LookupHistory, LookupRecord } from './history.ts';
import { checkLookups } from './lookup-checker.ts';

const content = (status: string, host: string): string =>
  `stock ${status} 1 1 m serving ${host}:80 ttl 0 tags  metadata 1/1`;
const put = (id: string, status: string, host: string) => putOf(id, 'm', content(status, host));
const remove = (id: string) => removalOf(id, 'm');

/** Revision r is applied at r seconds and observed 10 ms later. */
const changes = [
  put('a', 'HEALTHY', '10.0.0.1'),
  put('b', 'HEALTHY', 'fd00::2'),
  put('a', 'UNHEALTHY', '10.0.0.1'),
  remove('a'),
  remove('b'),
  put('c', 'HEALTHY', '10.0.0.3'),
];
const order = new Map(changes.map((change, at) => [at + 1, [change]]));
const revisions = Float64Array.from(order.keys());
const notBeforeMs = [...order.keys()].map((revision) => 1000 * revision);
const observed = { revisions, atMs: revisions.map((revision) => 1000 * revision + 10) };
const evidence = { order, holes: [], reported: observed, notBeforeMs };
const inSync = [...order.keys()].map((revision) => ({ atMs: 1000 * revision + 10, revision }));

const lookup = (atMs: number, more: Partial<LookupRecord>): LookupRecord => ({
  node: 'n1',
  service: 'stock',
  type: 'A',
  virtual: false,
  sentAtMs: atMs,
  doneAtMs: atMs + 1,
  code: 'NOERROR',
  records: [],
  ...more,
});
const check = (
  answers: readonly LookupRecord[],
  { held = inSync, calm = [] }: { held?: typeof inSync; calm?: LookupHistory['calm'] } = {},
  holes: readonly number[] = [],
): readonly string[] =>
  checkLookups({ answers, held: new Map([['n1', held]]), calm }, { ...evidence, holes }).map(
    ({ guarantee, evidence: text }) => `${guarantee}: ${text}`,
  );

const A1 = { records: ['10.0.0.1'] };

test.for([
  [500, { code: 'NXDOMAIN' }],
  [1500, A1],
  [1500, { type: 'SRV', records: ['10.0.0.1:80'] }],
  [1500, { type: 'AAAA' }],
  [2500, { type: 'AAAA', records: ['fd00::2'] }],
  [2500, { type: 'SRV', records: ['fd00::2:80', '10.0.0.1:80'] }],
  [3500, {}],
  [5500, { code: 'NXDOMAIN' }],
  [6500, { records: ['10.0.0.3'] }],
  [3500, { code: 'SERVFAIL' }],
  [3500, { code: '' }],
] as const)('at %i ms, %j is valid', ([atMs, more]) => {
  expect(check([lookup(atMs, more)])).toEqual([]);
});

test.for([
  ['an unhealthy instance', 8500, A1],
  ['a removed instance', 10_500, { type: 'AAAA', records: ['fd00::2'] }],
  ['half of the instances', 7500, { type: 'SRV', records: ['10.0.0.1:80'] }],
  ['an instance that is not registered yet', 1500, { records: ['10.0.0.3'] }],
  ['instances of two revisions', 6500, { records: ['10.0.0.1', '10.0.0.3'] }],
  ['an empty response instead of NXDOMAIN', 10_500, {}],
  ['NXDOMAIN for a registered service', 11_500, { code: 'NXDOMAIN' }],
  ['REFUSED', 1500, { code: 'REFUSED' }],
] as const)('detects %s', ([, atMs, more]) => {
  expect(check([lookup(atMs, more)])).toEqual([expect.stringMatching(/^DNS: n1 returned </)]);
});

test('a starved DNS thread may apply a change late, but must apply it', () => {
  expect(check([lookup(4400, A1)])).toEqual([]);
  expect(check([lookup(8100, A1)])[0]).toContain('5090 ms after it had revision 3');
});

test('a partitioned node keeps serving its last state', () => {
  const held = [
    { atMs: 2010, revision: 2 },
    { atMs: 5900, revision: 2 },
  ];
  const calm = [{ fromMs: 0, toMs: 7000 }];
  expect(check([lookup(5900, A1)], { held, calm })).toEqual([]);
  const again = [...held, { atMs: 6000, revision: 5 }];
  expect(check([lookup(6300, A1)], { held: again, calm })).toEqual([]);
  expect(check([lookup(11_100, A1)], { held: again, calm })).toHaveLength(1);
});

test('a node that was unavailable must respond soon after it has caught up', () => {
  const down = [...inSync.slice(0, 3), { atMs: 3100, revision: 0 }];
  const held = [...down, { atMs: 7100, revision: 3 }, { atMs: 8000, revision: 6 }];
  const calm = [{ fromMs: 4000, toMs: 20_000 }];
  for (const code of ['SERVFAIL', '']) {
    expect(check([lookup(12_900, { code })], { held, calm })).toEqual([]);
    expect(check([lookup(13_000, { code })], { held, calm })).toHaveLength(1);
    expect(check([lookup(13_000, { code })], { held })).toEqual([]);
    const downAgain = [...held, { atMs: 9000, revision: 0 }, { atMs: 9100, revision: 6 }];
    expect(check([lookup(13_000, { code })], { held: downAgain, calm })).toEqual([]);
  }
});

test('a restarted node may be behind the revision it reported earlier', () => {
  const held = [...inSync.slice(0, 3), { atMs: 3100, revision: 0 }];
  expect(check([lookup(8500, A1)], { held })).toEqual([]);
});

test('inferred revisions cause no violation', () => {
  expect(check([lookup(8500, A1)], {}, [3])).toEqual([]);
  expect(check([lookup(10_900, A1)], {}, [3])).toHaveLength(1);
});

const virtualLookup = (atMs: number, more: Partial<LookupRecord>): LookupRecord =>
  lookup(atMs, { virtual: true, records: ['127.64.7.9'], ...more });

test('a virtual address is stable and belongs to one service', () => {
  const first = virtualLookup(100, {});
  expect(
    check([virtualLookup(50, { code: 'NXDOMAIN' }), first, virtualLookup(200, { node: 'n2' })]),
  ).toEqual([]);
  for (const other of [
    { records: ['127.64.7.8'] },
    { records: ['127.64.7.8'], node: 'n2' },
    { records: ['127.64.7.9', '127.64.7.8'] },
    { service: 'other' },
    { records: [] },
    { records: [], code: 'NXDOMAIN' },
  ]) {
    expect(check([first, virtualLookup(200, other)]), JSON.stringify(other)).toHaveLength(1);
  }
  const srv = { type: 'SRV', records: ['127.64.7.9:80'] } as const;
  expect(check([first, virtualLookup(200, srv)])).toEqual([]);
  expect(
    check([virtualLookup(100, srv), virtualLookup(200, { ...srv, records: ['127.64.7.9:81'] })]),
  ).toHaveLength(1);
});

const drained = (returnedAtMs: number, pending = 0) => [
  { instanceId: 'a', invokedAtMs: 2000, returnedAtMs, pending },
];

test('a drain lasts until the DNS responses containing the instance have expired', () => {
  const contents = new Map([['a', content('HEALTHY', '10.0.0.1')]]);
  for (const response of [A1, { type: 'SRV', records: ['10.0.0.1:80'] }] as const) {
    const answers = [lookup(1500, response), lookup(1900, { records: ['10.0.0.2'] })];
    expect(checkDnsDrains(drained(6501), answers, contents)).toEqual([]);
    expect(checkDnsDrains(drained(6400), answers, contents)).toMatchObject([{ guarantee: 'G19' }]);
    expect(checkDnsDrains(drained(6400, 1), answers, contents)).toEqual([]);
  }
});
