// One team fills each shared limit and bounded log, and another can still register, watch and read
// its history. A new limit fails the first test until it has a scenario, or a reason to have none.
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { type ClientReadableStream, Metadata } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { keyedClient } from '../../../../src/core/ports/callers.ts';
import type { CommandBody } from '../../../../src/core/registry/index.ts';
import { limitNames, type Limits, limitSpecs } from '../../../../src/shared/config/limits.ts';
import { parseRules } from '../../../../src/shared/input/access-rules.ts';
import { revision } from '../../../../src/shared/lib/ids.ts';
import { recordLimitSpecs } from '../../../../src/shared/model/instance/record-limits.ts';
import { makeGrant } from '../../core/registry/access-fixture.ts';
import { put } from '../../core/registry/definitions/definition-fixture.ts';
import { register } from '../../core/registry/fixtures.ts';
import { readEvents } from '../http/event-reader.ts';
import { ISSUED, shopBatch, startTeams, type Teams, times } from './team-fixture.ts';

interface Scenario {
  /** Names of configurable limits, and files of fixed ones. */
  readonly covers: readonly string[];
  readonly limits?: Partial<Limits>;
  readonly fill: (teams: Teams) => Promise<unknown>;
  readonly warning?: string;
}

const LEDGER = {
  namespace: 'bank',
  service_name: 'ledger',
  host: '127.0.0.1',
  port: 1,
  ttl_ms: 600_000,
};
const bankWrite = register({ namespace: 'bank', ttlMs: 0 });
const issued = (at: number): string => ISSUED[at % ISSUED.length] ?? '';

const flag = (namespace: string, agent: string): CommandBody => ({
  kind: 'setAgentMaintenance',
  namespace,
  agent,
  reason: 'repair',
});
const manyRules = (count: number) =>
  parseRules(
    'allow',
    times(count, (at) => `read:shop/${'s'.repeat(60)}${at}`),
  );

/** Whether a request over a new connection, which stays open, succeeds. */
function openHttp({ http, headers }: Teams, grant: string, path: string): Promise<boolean> {
  const socket = connect(http.port, '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  socket.write(
    `GET /v1${path} HTTP/1.1\r\nhost: localhost\r\nauthorization: ${headers(grant).authorization}\r\n\r\n`,
  );
  return new Promise((resolve) => {
    socket.on('data', (bytes) => resolve(bytes.includes('HTTP/1.1 200')));
    socket.on('close', () => resolve(false));
  });
}

/** Each issued token takes one of a limit of 12. `bank` then needs more than one token's share. */
async function compete(open: (grant: string) => Promise<boolean>): Promise<void> {
  for (const grant of ISSUED) await open(grant);
  for (let at = 0; at < 2; at++) expect(await open('bank')).toBe(true);
}

/** Starts all of `shop`'s requests and then `bank`'s, before any has finished. */
async function overlap(
  count: number,
  shop: (at: number) => Promise<unknown>,
  bank: () => Promise<unknown>,
): Promise<void> {
  const results = await Promise.allSettled([...times(count, shop), bank()]);
  expect(results.slice(-2).map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
}

/** Keeps few writes in flight, so that none times out on a busy host. */
async function inBatches<T>(count: number, write: (at: number) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let from = 0; from < count; from += 100)
    results.push(
      ...(await Promise.all(times(Math.min(100, count - from), (at) => write(from + at)))),
    );
  return results;
}

const SCENARIOS: readonly Scenario[] = [
  {
    covers: ['maxWatches'],
    limits: { maxWatches: 12 },
    fill: (teams) =>
      compete((grant) =>
        openHttp(teams, grant, `/services/web/watch?namespace=${grant.slice(0, 4)}`),
      ),
    warning: '12 of 12 watches are in use, 10 of them by the team shop',
  },
  {
    covers: ['healthWatches'],
    limits: { healthWatches: 12 },
    fill: ({ http, headers }) => {
      const client = http.env.client('grpc.health.v1.Health');
      const watch = client['Watch'] as (
        request: object,
        metadata: Metadata,
      ) => ClientReadableStream<unknown>;
      return compete(
        (grant) =>
          new Promise((resolve) => {
            const call = watch.call(client, {}, Metadata.fromHttp2Headers(headers(grant)));
            call.on('data', () => resolve(true)).on('error', () => resolve(false));
          }),
      );
    },
  },
  {
    covers: ['connections'],
    limits: { connections: 36 },
    async fill(teams) {
      for (let at = 0; at < 40; at++) await openHttp(teams, issued(at), '/services');
      for (let at = 0; at < 8; at++) expect(await openHttp(teams, 'bank', '/services')).toBe(true);
    },
  },
  {
    covers: ['maxInstances'],
    limits: { maxInstances: 21 },
    async fill({ send }) {
      let text = '';
      for (let at = 0; at < 21; at++)
        ({ text } = await send(issued(at), 'POST', '/register', {
          ...LEDGER,
          namespace: 'shop',
          instance_id: `i${at}`,
        }));
      expect(text).toContain('too many instances in the namespace shop, limit 10');
    },
    warning: 'the namespace shop uses 10 of its share of 10 instances',
  },
  {
    covers: ['maxPendingWrites'],
    limits: { maxPendingWrites: 10 },
    fill: ({ write }) =>
      overlap(
        11,
        (at) =>
          write(
            issued(at),
            shopBatch(1, () => ({})),
          ),
        () => write('bank', bankWrite),
      ),
  },
  {
    covers: ['maxPendingWriteBytes'],
    limits: { maxPendingWriteBytes: 1000 },
    fill: ({ write }) =>
      overlap(
        100,
        (at) => write(issued(at), register({ namespace: 'shop', ttlMs: 0 })),
        () => write('bank', bankWrite),
      ),
  },
  {
    covers: ['dedupEntries'],
    limits: { dedupEntries: 12 },
    async fill({ write }) {
      for (const id of ['a', 'b', 'c']) await write('bank', bankWrite, id);
      await Promise.all(
        times(50, (at) =>
          write(
            issued(at),
            shopBatch(1, () => ({})),
            `r${at}`,
          ),
        ),
      );
      expect((await write('bank', register({ namespace: 'bank', port: 9 }), 'a')).kind).toBe(
        'requestIdReused',
      );
    },
  },
  {
    covers: ['journal.ts', 'reserved-blocks.ts', 'ringChanges', 'watch-publisher.ts'],
    async fill({ write, node }) {
      const batches = times(2, (at) => shopBatch(1000, () => ({ version: `${at}` })));
      for (let round = 0; round < 51; round++)
        for (const batch of batches) await write('shop', batch);
      expect(node.registry.journal.oldestRevision).toBeGreaterThan(node.registry.revision - 102);
    },
  },
  {
    covers: ['logEntries', 'logBytes', 'definition-log.ts'],
    limits: { logEntries: 100, logBytes: 65_536 },
    async fill({ write, node: { registry } }) {
      await inBatches(1100, (at) =>
        write('shop', put(registry, { namespace: 'shop', minHealthy: at + 1 })),
      );
      expect(registry.definitions.changes()).toHaveLength(1001);
    },
  },
  {
    covers: ['history.ts'],
    fill({ node }) {
      const read = (namespace: string) =>
        node.history(
          { namespace, serviceName: '', instanceId: '', sinceMs: 0, view: undefined },
          Infinity,
          1,
          namespace,
        );
      return overlap(
        17,
        () => read('shop'),
        () => read('bank'),
      );
    },
  },
  {
    covers: ['barrier.ts'],
    async fill({ node: { drains } }) {
      const target = {
        namespace: 'shop',
        instanceId: 'a',
        revision: revision(1e9),
        view: undefined,
      };
      void times(10_000, () =>
        drains.wait(target, { untilMs: performance.now() + 1000, team: 'shop' }),
      );
      expect(() => drains.admit('shop')).toThrow('too many drains');
      drains.admit('bank');
    },
  },
  {
    covers: ['agents.ts'],
    async fill({ write }) {
      const results = await inBatches(5001, (at) => write('shop', flag('shop', `a${at}`)));
      expect(results.at(-1)).toMatchObject({ kind: 'tooManyInstances', namespace: 'shop' });
      expect((await write('bank', flag('bank', 'a'))).kind).toBe('updated');
    },
    warning: 'the namespace shop uses 5000 of its share of 5000 maintenance flags',
  },
  {
    covers: ['grants.ts', 'access'],
    async fill({ write, send }) {
      const results = await Promise.all(
        times(32, (at) =>
          write('shop', makeGrant(`g${at}`, 'read:shop/*', { rules: manyRules(64) })),
        ),
      );
      expect(results.at(-1)).toMatchObject({ why: 'issuerFull' });
      expect(
        (await send('admin', 'POST', '/tokens', { name: 'more', allow: ['read:*'] })).status,
      ).toBe(200);
    },
  },
  {
    covers: ['grant-changes.ts'],
    async fill({ write, send }) {
      const change = {
        kind: 'changeGrant',
        name: issued(0),
        rules: undefined,
        expiresAtMs: undefined,
      } as const;
      await inBatches(10_000, () => write('shop', change));
      const historyOf = async (name: string): Promise<unknown> =>
        (await send('admin', 'GET', `/tokens/history?name=${name}`)).json['entries'];
      expect(await historyOf(issued(1))).toHaveLength(0);
      expect(await historyOf('bank')).toHaveLength(1);
    },
  },
  {
    covers: ['lookup-table.ts'],
    async fill({ node, send }) {
      const lookUp = (principal: string, namespace: string, at: number): void =>
        node.lookups.record(
          keyedClient({ name: '', principal, address: '', api: 'list', software: '' }),
          namespace,
          `s${at}`,
        );
      times(600, (at) => lookUp('bank', 'bank', at));
      times(6000, (at) => lookUp(issued(at), 'shop', at));
      expect((await send('bank', 'GET', '/callers?namespace=bank&service_name=s0')).text).toContain(
        '"s0"',
      );
    },
  },
];

const WITHOUT_SCENARIO: Readonly<Record<string, readonly string[]>> = {
  'bounds one request, connection or log entry': [
    ...Object.keys(recordLimitSpecs),
    ...limitNames.filter((name) => limitSpecs[name].unit === 'milliseconds'),
    ...'batchInstances batchBytes beats heartbeatStreamPending pageSize'.split(' '),
    ...'selectorServices selectorTags selectorMetadata messageInBytes messageOutBytes'.split(' '),
    ...'watchesPerConnection streamsPerConnection failureBodyBytes'.split(' '),
    ...'register-commands.ts work-budget.ts guard.ts maintenance.ts'.split(' '),
  ],
  'is a cache': ['listCacheBytes', 'pinned-revisions.ts'],
  'serves only operators and peers': [
    'metricsServices',
    'logBytesForTransfer',
    'snapshotChunkBytes',
    'backup.ts',
  ],
  'is filled in core/registry/definitions': [
    'maxDefinitionMembers',
    'capacity.ts',
    'deleted-versions.ts',
    'members.ts',
  ],
  'is filled in core/registry/shares.thorough.test.ts': ['overrides.ts'],
  'is filled in api/fairness.thorough.test.ts': ['unread-responses.ts'],
  'is not divided (SECURITY.md)': [
    'diskReserveBytes',
    'reads.ts',
    'heartbeat-router.ts',
    'server.ts',
    'probing.ts',
    'crash-loops.ts',
  ],
};

test('every shared limit and bounded log has a scenario, or a reason to have none', () => {
  const fixed = readFileSync('docs/design/overload.md', 'utf8')
    .split('\n')
    .filter((row) => row.startsWith('|') && /`core\/registry\/|per node|evict/.test(row))
    .flatMap((row) => /\(`[\w/-]+\/([\w.-]+)`/.exec(row)?.[1] ?? []);
  const listed = [
    ...SCENARIOS.flatMap(({ covers }) => covers),
    ...Object.values(WITHOUT_SCENARIO).flat(),
  ];
  expect(new Set(listed)).toEqual(new Set([...limitNames, ...fixed]));
});

test.for(SCENARIOS)(
  'a team that fills $covers does not lock out another',
  { timeout: 120_000 },
  async ({ limits, fill, warning = '' }) => {
    await using teams = await startTeams(limits);
    const { http, node, send, write, headers } = teams;
    await send('bank', 'POST', '/register', { ...LEDGER, instance_id: 'before' });
    await write('bank', put(node.registry, { namespace: 'bank', name: 'defined' }));

    await fill(teams);

    expect((await send('admin', 'GET', '/cluster')).text).toContain(warning);
    expect((await send('bank', 'GET', '/cluster')).text).not.toContain('shop');
    expect(
      (await send('bank', 'POST', '/register', { ...LEDGER, instance_id: 'after' })).status,
    ).toBe(200);
    const { text } = await send('bank', 'GET', '/history?namespace=bank');
    expect(text).toContain('"before"');
    expect(text).toContain('"defined"');
    await using watch = await readEvents(
      `${http.url}/v1/services/ledger/watch?namespace=bank`,
      headers('bank'),
    );
    expect((await watch.next())?.event).toBe('reset');
  },
);
