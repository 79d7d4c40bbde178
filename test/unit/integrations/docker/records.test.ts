// The records and stops of containers, from a real engine's recorded responses.
import { expect, test } from 'vitest';
import { addressesOf } from '../../../../src/integrations/docker/addresses.ts';
import { ComposeProject } from '../../../../src/integrations/docker/compose-project.ts';
import {
  type Container,
  parseContainer,
  parseEvent,
  parseListed,
  signalNumber,
} from '../../../../src/integrations/docker/container.ts';
import { Engine } from '../../../../src/integrations/docker/engine.ts';
import { drainWarning, readLabels } from '../../../../src/integrations/docker/labels.ts';
import {
  recordOf,
  recordSettings,
  type RecordSettings,
} from '../../../../src/programs/agent/containers/container-record.ts';
import {
  hasOutlivedStop,
  stopOf,
} from '../../../../src/programs/agent/containers/container-stop.ts';
import { contextWarning } from '../../../../src/programs/cli/agent/docker-flags.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { frameOf } from '../../../support/docker/replay.ts';

const SETTINGS: RecordSettings = {
  address: '192.0.2.1',
  host: '192.0.2.1',
  network: undefined,
  namespace: '',
  ttlMs: 30_000,
  isAllowed: () => true,
  owner: 'owner',
  mayShareNetworks: false,
};

function containerOf(name: string, labels: Readonly<Record<string, string>> = {}): Container {
  const container = parseContainer(defined(frameOf(name).inspect, 'the container exists'));
  const added = Object.entries(labels).map(([key, value]) => [`rollcall.${key}`, value]);
  return { ...container, labels: { ...container.labels, ...Object.fromEntries(added) } };
}

test('labels become fields, and ports are translated to the published ones', async () => {
  const same = { namespace: 'shop', version: '1.10', zone: 'a' };
  const container = containerOf('plain', {
    ...same,
    tags: 'x, y',
    weight: '5',
    'meta.team': 'pay',
    'restart-timeout': ' 1m 30s',
    'port.admin': '9000',
    check: '{http: 9000/up, interval: 2s}',
  });
  const [port, admin] = [8080, 9000].map((own) => container.published.get(own)?.[0]?.port);
  const instance = {
    ...same,
    instance_id: `plain-${container.id.slice(0, 12)}`,
    port,
    tags: ['x', 'y'],
    weight: 5,
    metadata: { team: 'pay', 'rollcall.restart-timeout-ms': '90000' },
    ports: { admin },
  };
  const probe = { port: admin, definition: { intervalMs: 2000, target: { path: '/up', port: 0 } } };
  expect(await recordOf(container, SETTINGS)).toMatchObject({
    service: { instance, checks: [{ port }, probe] },
  });
});

test.each([
  ['service', 'Pay_ment'],
  ['service', ''],
  ['service', 'rollcall-consul-node'],
  ['service', 'rollcall-mirror'],
  ['namespace', 'a b'],
  ['port', ''],
  ['port', '70000'],
  ['port', '81'],
  ['port.admin', '81'],
  ['weight', '0'],
  ['tag', 'x'],
  ['stop-signal', 'SIGNONE'],
  ['test-port', 'never'],
  ['restart-timeout', 'soon'],
  ['restart-timeout', '-1'],
  ['restart-timeout', '61m'],
  ['check', '{'],
  ['check', '{tcp: 8080, interval: 1ms}'],
  ['check', '{command: ls}'],
  ['check', 'reported'],
  ['check', 'http://192.0.2.9/'],
  ['check', '{tcp: 8080, address: 192.0.2.9}'],
  ['check', '{http: {path: /, failure_body_bytes: 1}}'],
  ['check', '{http: {path: /, max_redirects: 1}}'],
])('rollcall.%s=%s is rejected by name', async (label, value) => {
  const record = await recordOf(containerOf('plain', { [label]: value }), SETTINGS);
  expect(record).toMatchObject({ reason: expect.stringMatching(`^rollcall.${label}\\b`) });
});

test("the container's own address is probed if the agent is on its network", () => {
  const container = containerOf('plain');
  const { advertised, probed } = addressesOf(container, SETTINGS, ['shop']);
  expect(advertised('', 8080).host).toBe(SETTINGS.host);
  expect(probed('', 8080)).toEqual({ host: container.networks[0]?.address, port: 8080 });
});

test("a published port is that of the host's address family, and needs that address", () => {
  const bindings = [
    { host: '::', port: 6 },
    { host: '0.0.0.0', port: 4 },
  ];
  const container = { ...containerOf('plain'), published: new Map([[80, bindings]]) };
  const portAt = (host?: string): number =>
    addressesOf(container, { ...SETTINGS, host }, []).advertised('', 80).port;
  expect([portAt('192.0.2.1'), portAt('2001:db8::1')]).toEqual([4, 6]);
  expect(() => portAt()).toThrow('--host: is required');
});

test("the network label overrides the flag, except for another project's agent", () => {
  const [container, settings] = [
    containerOf('plain', { network: 'shop' }),
    { ...SETTINGS, network: 'other' },
  ];
  expect(addressesOf(container, settings, ['shop']).advertised('', 80).host).toMatch(/^203\./);
  expect(() => addressesOf(container, settings, [])).toThrow('not in the network other');
});

test('a recreated agent keeps its records, and shares none with another engine or network', () => {
  const engine = new Engine('--docker', '/unused');
  const ownerOf = (identity: string, address: string, network: string): string =>
    recordSettings(
      engine,
      { identity, isRootless: false },
      { ...SETTINGS, host: undefined, address, network },
    ).owner;
  const owner = ownerOf('a', '192.0.2.1', 'shop');
  expect(ownerOf('a', '192.0.2.2', 'shop')).toBe(owner);
  expect(ownerOf('b', '192.0.2.1', 'shop')).not.toBe(owner);
  expect(ownerOf('a', '192.0.2.1', 'blog')).not.toBe(owner);
});

test("Podman's status `stopping` is a stop that began up to one poll ago", () => {
  const json = defined(frameOf('drained').inspect, 'the container exists');
  const State = { ...json.State, Running: false };
  const container = { ...parseContainer({ ...json, State }), stopTimeoutMs: 10_000 };
  expect(stopOf(container, new Map(), container.startedAtMs, 0)).toEqual({
    signal: 15,
    drainMs: 6000,
  });
});

test('the list of Podman 6 shows the start of a stop', () => {
  const json = defined(frameOf('plain').listed, 'the container runs');
  expect(parseListed({ ...json, Status: 'Stopping' }).fingerprint).not.toBe(
    parseListed(json).fingerprint,
  );
});

test.each([
  ['version', '"v2"', { version: 'v2' }],
  ['version', 'v2 ', { version: 'v2' }],
  ['zone', "'a'", { zone: 'a' }],
  ['tags', "a, 'b'", { tags: ['a', 'b'] }],
  ['tags', '"a,b"', { tags: ['a', 'b'] }],
  ['tags', '["a", "b"]', { tags: ['a', 'b'] }],
  ['meta.team', '"pay"', { metadata: { team: 'pay' } }],
  ['meta.ids', '["a"]', { metadata: { ids: '["a"]' } }],
])('rollcall.%s=%s is read as %j', (label, value, fields) => {
  expect(readLabels(containerOf('plain', { [label]: value })).fields).toMatchObject(fields);
});

test('a port on loopback causes a warning, unless the agent is on loopback too', async () => {
  const container = containerOf('bound', { tags: 'a, b', 'meta.ids': '["a"]' });
  expect(await recordOf(container, SETTINGS)).toMatchObject({
    warning: expect.stringContaining('only on loopback'),
  });
  expect(await recordOf(container, { ...SETTINGS, address: '127.0.0.1' })).toMatchObject({
    warning: '',
  });
});

test('a Docker context causes a warning, unless the engine is named', () => {
  const environment = { DOCKER_CONTEXT: 'rootless' };
  expect(contextWarning({ docker: true }, environment)).toContain('context rootless');
  expect(contextWarning({ docker: '/a' }, environment)).toBeUndefined();
  expect(contextWarning({ docker: true }, { ...environment, DOCKER_HOST: '/a' })).toBeUndefined();
  expect(contextWarning({ docker: true }, { DOCKER_CONFIG: '/nonexistent' })).toBeUndefined();
});

test('signals are read as Docker reads them', () => {
  expect(['SIGTERM', 'quit', '18', 'SIGRTMIN+3'].map(signalNumber)).toEqual([15, 3, 18, 37]);
  for (const text of ['', '0', '65', 'TERM+1']) expect(signalNumber(text)).toBeUndefined();
});

test('the event `died` of older Podman versions has an exit code', () => {
  const Actor = { ID: 'a', Attributes: { containerExitCode: '3' } };
  expect(parseEvent({ Type: 'container', Action: 'died', Actor, timeNano: 0 }).exitCode).toBe('3');
});

test('a drain with only one of its settings causes a warning', () => {
  expect(drainWarning(containerOf('drained'))).toBeUndefined();
  expect(drainWarning(containerOf('drained', { 'stop-signal': '' }))).toContain('SIGKILL');
  expect(drainWarning(containerOf('web', { 'stop-signal': 'TERM' }))).toContain('no effect');
});

test.each([
  ['a drain ends at 70 % of the timeout', { 18: 0 }, 200, { signal: 15, drainMs: 500 }],
  ['a late agent sends the signal at once', { 18: 0 }, 900, { signal: 15, drainMs: 0 }],
  ['the real signal is not sent twice', { 18: 0, 15: 1 }, 2, { drainMs: 0 }],
  ['SIGKILL is a stop', { 9: 0 }, 0, { drainMs: 0 }],
  ['SIGHUP is not a stop', { 1: 0 }, 0, undefined],
  ['the stop of an earlier run does not count', { 18: -1 }, 0, undefined],
  ['a stop that the container survives expires', { 18: 0, 15: 1 }, 6002, undefined],
])('%s', (_title, signals, nowMs, expected) => {
  const container = containerOf('brief');
  const { startedAtMs } = container;
  const kills = new Map(
    Object.entries(signals).map(([signal, atMs]) => [Number(signal), startedAtMs + atMs]),
  );
  expect(stopOf(container, kills, startedAtMs + nowMs, 5000)).toEqual(expected);
});

const IN_SHOP = { 'com.docker.compose.project': 'shop' };
const attachments = (...names: string[]) =>
  names.map((name, n) => ({ name, address: `203.0.113.${n + 1}`, prefixBits: 24 }));

const at = (host: string) => ({ service: { instance: { host, port: 8080 } } });

test('a container of the project is registered in a network that its proxy is on', async () => {
  const project = new ComposeProject('shop');
  const plain = containerOf('plain');
  const networks = attachments('back', 'front');
  const container = { ...plain, networks, labels: { ...plain.labels, ...IN_SHOP } };
  const record = (one: Container = container) => recordOf(one, { ...SETTINGS, project });
  const proxyIn = (network: string, labels = IN_SHOP) => {
    const proxy = {
      ...parseListed(defined(frameOf('plain').listed, 'the container runs')),
      command: 'proxy --service plain:admin --listen 0.0.0.0:80',
      labels: { ...labels, 'rollcall.proxy': 'true' },
      networks: attachments(network, 'shop_rollcall'),
    };
    return project.update(new Map([[proxy.id, proxy]]));
  };
  expect(await record(plain)).toMatchObject({ kind: 'other-project' });
  expect(proxyIn('front', { 'com.docker.compose.project': 'blog' })).toBe(false);
  expect(await record()).toMatchObject(at('203.0.113.1'));
  expect([proxyIn('front'), proxyIn('front')]).toEqual([true, false]);
  expect(project.update(new Map()), 'while the proxy restarts').toBe(false);
  expect(await record()).toMatchObject(at('203.0.113.2'));
  proxyIn('other');
  expect(await record()).toEqual({
    kind: 'invalid',
    reason: expect.stringMatching(/^rollcall.network: .*back, front/),
  });
  const labels = { ...container.labels, 'rollcall.network': 'back' };
  expect(await record({ ...container, labels })).toMatchObject(at('203.0.113.1'));
});

test.each([
  ['plain', { 15: 0, 9: 10 }, true],
  ['plain', { 9: 10 }, false],
  ['plain', { 15: -1, 9: 10 }, false],
  ['plain', { 15: 0, 9: -1 }, false],
  ['drained', { 18: 0, 9: 10 }, false],
  ['drained', { 18: 0, 15: 1, 9: 10 }, true],
])('%s, with the signals %j, has outlived its stop signal: %s', (name, signals, expected) => {
  const container = containerOf(name);
  const kills = new Map(
    Object.entries(signals).map(([signal, atMs]) => [Number(signal), container.startedAtMs + atMs]),
  );
  expect(hasOutlivedStop(container, kills)).toBe(expected);
});
