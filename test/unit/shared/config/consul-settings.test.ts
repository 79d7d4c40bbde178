// The settings of the Consul-compatible API, and its ports in a development cluster.
import { expect, test } from 'vitest';
import { planNodes } from '../../../../src/programs/cli/dev/plan.ts';
import { loadConfig } from '../../../../src/shared/config/load-config.ts';

const load = (flags: Readonly<Record<string, string>>) =>
  loadConfig({
    flags: new Map(Object.entries({ 'node-id': 'n1', ...flags })),
    environment: {},
    readFile: () => '',
  }).config;

test('values are normalized, and the advertised host is that of the client port', () => {
  const { consul } = load({
    'consul-datacenter': 'EU_1',
    'consul-reap-after': '72h',
    'consul-upstream': '127.0.0.1:8500',
    'advertise-client': 'n1.example:7400',
  });
  expect(consul).toMatchObject({
    datacenter: 'eu_1',
    reapAfterMs: 72 * 3_600_000,
    upstream: 'http://127.0.0.1:8500',
    advertisedHost: 'n1.example',
  });
});

test.each([
  ['consul-datacenter', 'a.b'],
  ['consul-reap-after', '10s'],
  ['consul-reap-after', '0s'],
  ['consul-upstream', 'http://127.0.0.1:8500/v1'],
  ['consul-upstream', 'ftp://127.0.0.1'],
  ['consul-agents', 'two'],
])('--%s %s is rejected', (flag, value) => {
  expect(() => load({ [flag]: value })).toThrow(`--${flag}: must be`);
});

test.each(['consul', 'Consul.', 'service.consul', 'a.dc1.consul'])(
  '--dns-zone %s is rejected only if the Consul zone is served',
  (zone) => {
    const flags = {
      'dns-zone': zone,
      'listen-dns': '127.0.0.1:9053',
      'listen-consul': '127.0.0.1:9003',
    };
    expect(() => load(flags)).toThrow(/^--dns-zone: .* would hide .* --listen-consul/);
    expect(() => load({ ...flags, 'listen-consul': 'off' })).not.toThrow();
    expect(() => load({ ...flags, 'listen-dns': 'off' })).not.toThrow();
    expect(() => load({ ...flags, 'dns-zone': 'rollcall.consul' })).not.toThrow();
  },
);

test("dev enables the listener up to n5, because n6's port is n1's DNS port", () => {
  const nodes = planNodes(7, 9000, 'data');
  const ports = nodes.map(({ consulAddress }) => consulAddress?.split(':')[1]);
  expect(ports).toEqual(['9003', '9013', '9023', '9033', '9043', undefined, undefined]);
  expect(planNodes(1, 9000, 'data', () => false)[0]?.arguments).toContain('--listen-consul=off');
});
