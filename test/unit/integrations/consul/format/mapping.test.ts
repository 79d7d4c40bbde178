// The translation between Consul's JSON and instances.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { healthEntry } from '../../../../../src/integrations/consul/format/entries.ts';
import type { EntryInstance } from '../../../../../src/integrations/consul/format/entry-types.ts';
import { parseGoDuration } from '../../../../../src/integrations/consul/format/go-duration.ts';
import * as names from '../../../../../src/shared/model/consul/names.ts';
import {
  instanceOf,
  registeredCheck,
  registrationOf,
} from '../../../../../src/integrations/consul/format/registration.ts';
import { readAgentService } from '../../../../../src/integrations/consul/format/service-definition.ts';
import { parseRawJson } from '../../../../../src/shared/input/raw-value.ts';
import { LABEL } from '../../../../../src/shared/model/values/label.ts';
import { defaultLimits } from '../../../../support/default-limits.ts';

const AGENT = '10.0.0.7';

function mapped(body: object): ReturnType<typeof instanceOf> {
  const definition = readAgentService('', parseRawJson(JSON.stringify(body)));
  const placement = { source: 'consul', namespace: 'default', agent: AGENT, address: AGENT };
  const service = registrationOf(definition, placement, defaultLimits);
  const checks = definition.checks.map((one) =>
    registeredCheck(one, service, AGENT, defaultLimits),
  );
  return instanceOf({ ...service, checks });
}

describe('names', () => {
  test('keep their stored form', () => {
    expect(['Order_Api', '_a.b_', '日本'].map(names.serviceLabel)).toEqual([
      'order-api',
      'a-b',
      expect.stringMatching(/^[0-9a-f]{12}$/),
    ]);
    expect(names.instanceIdOf('web', AGENT)).toBe('web:10.0.0.7');
    const ids = ['service:web', 'service:web:2', 'beat', 'service'];
    expect(ids.map((id) => names.checkLabel(id, 'web'))).toEqual([
      'service',
      'service-2',
      'beat',
      expect.stringMatching(/^service-[0-9a-f]{12}$/),
    ]);
    for (const agent of [AGENT, 'fd00::1', 'vm-1']) {
      expect(names.agentOfNode(names.nodeName(agent))).toBe(agent);
    }
    expect(names.agentOfNode(AGENT)).not.toBe(AGENT);
  });

  test('are valid for any text, and distinct for similar text', async () => {
    const text = fc.string({
      unit: fc.constantFrom(...'aB1-_.:/ é'.split('')),
      minLength: 1,
      size: 'large',
    });
    await fc.assert(
      fc.property(text, (one) => {
        expect(names.serviceLabel(one)).toMatch(LABEL);
        expect(names.checkLabel(one, 'web')).toMatch(LABEL);
        const id = names.instanceIdOf(one, AGENT);
        expect(id).toMatch(/^[\w.:-]{1,128}$/);
        expect(id.startsWith(names.instanceIdPrefix(one))).toBe(true);
        expect(names.instanceIdOf(`${one}/`, AGENT)).not.toBe(names.instanceIdOf(`${one} `, AGENT));
      }),
    );
  });
});

test.each([
  ['1h2m3.5s', 3_723_500],
  ['1.1s', 1100],
  ['250µs', 1],
  ['0s', 0],
  ['10000000000', 10_000],
  ['10', undefined],
  ['-1s', undefined],
  ['1d', undefined],
  ['1s 1s', undefined],
])('the duration %s is %s ms', (text, ms) => {
  expect(parseGoDuration(text)).toBe(ms);
});

describe('a registration', () => {
  test.each([
    { name: 'web', port: 80, enable_tag_override: false, check: {}, meta: [] },
    { Name: 'web', Port: 80, ID: null, Tags: null, Check: null, Weights: null, Future: null },
    { Name: 'web', Port: 80, Kind: '', Connect: { Native: false }, Proxy: { Expose: {} } },
    { Name: 'web', Port: 80, Check: { Header: {}, TLSSkipVerify: false }, Checks: [], Ports: [] },
  ])('ignores the empty values in %j', (body) => {
    expect(mapped(body)).toEqual(mapped({ Name: 'web', Port: 80 }));
  });

  test('stores no details that the instance implies', () => {
    const body = { Name: 'web', Address: '10.0.0.8', Tags: ['a'], Checks: [{ TTL: '5s' }] };
    expect(mapped(body).origin).toEqual({ source: 'consul', agent: AGENT, details: '' });
  });

  test("maps checks with Consul's defaults, and keeps secrets out of the origin", () => {
    const { checks, origin } = mapped({
      Name: 'web',
      Check: {
        HTTP: 'https://me:s%40cret@localhost/up?key=s3cret',
        Header: { 'X-A': ['1', '2'], host: ['shop.example'] },
        Interval: '1ms',
        DeregisterCriticalServiceAfter: '5s',
      },
      Checks: [
        { grpc: '[fd00::1]:90/pay.v1', grpc_use_tls: true, interval: 5e9, timeout: '2h' },
        { TTL: '1s', Status: 'warning' },
      ],
    });
    const headers = new Map([
      ['X-A', '1, 2'],
      ['Authorization', `Basic ${btoa('me:s@cret')}`],
    ]);
    const http = { tls: true, port: 443, path: '/up?key=s3cret', host: 'shop.example', headers };
    expect(checks).toMatchObject([
      {
        name: 'service-1',
        target: { ...http, maxRedirects: 10, warningStatuses: '429' },
        address: AGENT,
        initialStatus: 'unhealthy',
        intervalMs: 500,
        timeoutMs: 10_000,
        failuresToUnhealthy: 1,
        successesToHealthy: 1,
        deregisterAfterMs: 60_000,
      },
      { target: { port: 90, service: 'pay.v1', tls: true }, address: 'fd00::1', timeoutMs: 60_000 },
      { target: { kind: 'reported', ttlMs: 2000 }, initialStatus: 'warning' },
    ]);
    expect(origin?.details).toBe('{"address":""}');
  });

  test.each([
    [{ Name: '' }, 'Name: is missing'],
    [{ Name: 'n'.repeat(1025) }, 'at most 1024 characters'],
    [{ Prot: 1 }, 'Prot: unknown field: use Port'],
    [{ Port: 65_536 }, 'Port: must be a whole number'],
    [{ Address: '[::]' }, 'Address: is a wildcard'],
    [{ Address: 'a:80' }, 'Address: has a port'],
    [{ Tags: 'a' }, 'Tags: must be a list'],
    [{ Meta: { 'a.b': 'c' } }, 'Meta: invalid key "a.b"'],
    [{ Weights: { Passing: 0 } }, 'Weights.Passing: must be at least 1'],
    [{ Connect: { Native: true } }, 'Connect: the service mesh'],
    [{ connect: { sidecar_service: {} } }, 'connect: the service mesh'],
    [{ Checks: [{}] }, 'Checks[0]: must set one of'],
    [{ Check: { TCP: 'a:1' } }, 'Check.Interval: is required'],
    [{ Check: { TTL: '5s', Interval: '5s' } }, 'Check.Interval: cannot be combined'],
    [{ Check: { TCP: 'a', Interval: '5s' } }, 'Check.TCP: must be host:port'],
    [{ Check: { HTTP: '/up', Interval: '5s' } }, 'Check.HTTP: must be a URL'],
    [{ Check: { TTL: '5s', Status: 'ok' } }, 'Check.Status: must be passing'],
    [{ Check: { TTL: '5s', CheckID: 'serfHealth' } }, 'Check.CheckID: is reserved'],
  ])('with %j is rejected', (fields, message) => {
    expect(() => mapped({ Name: 'web', ...fields })).toThrow(message);
  });
});

const checksOf = (instance: EntryInstance): readonly string[] =>
  healthEntry(instance, [], 'dc1').Checks.map((one) => `${one.CheckID} ${one.Status}`);

describe('an entry', () => {
  const state = { status: 'healthy', maintenance: false, generation: 4, revision: 6 } as const;
  const registered: EntryInstance = { ...mapped({ Name: 'Web', Port: 80 }), ...state };

  test('of a native instance has its fields in Meta and one service check', () => {
    const native = { ...registered, origin: undefined, version: '1.2', weight: 30 };
    expect(healthEntry(native, [], 'dc1')).toMatchObject({
      Node: { Node: 'ip-10-0-0-7', Address: AGENT },
      Service: { ID: 'Web:10.0.0.7', Meta: { version: '1.2' }, Weights: { Passing: 1 } },
    });
    expect(checksOf({ ...native, status: 'starting' })).toEqual([
      'serfHealth passing',
      'service:Web:10.0.0.7 critical',
    ]);
  });

  test.each([
    { status: 'unhealthy', maintenance: true },
    { status: 'draining', lifecycle: 'draining' },
    { status: 'starting' },
  ] as const)('has a critical check with %j', (fields) => {
    expect(checksOf({ ...registered, ...fields })).toEqual([
      'serfHealth passing',
      '_rollcall_status:Web critical',
      ...(fields.status === 'starting' ? [] : ['_service_maintenance:Web critical']),
    ]);
  });

  test.each(['{', 'null', '{"tags":{}}', '{"name":"pay"}', '{"id":"x"}', '{"checks":{"a":null}}'])(
    'with the details %s is the native one',
    (details) => {
      const forged = { ...registered, origin: { source: 'consul', agent: AGENT, details } };
      const native = { ...registered, origin: undefined };
      expect(healthEntry(forged, [], 'dc1')).toEqual(healthEntry(native, [], 'dc1'));
    },
  );
});
