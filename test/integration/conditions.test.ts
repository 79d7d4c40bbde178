// The state of an instance, of its copy and of a service reads the same in every view.
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { encodeInstance } from '../../src/api/http/encode.ts';
import { rollcall } from '../../src/client/sdk.ts';
import { Catalogue, type ServiceName } from '../../src/programs/console/model/catalogue.ts';
import { countsOf } from '../../src/programs/console/model/group.ts';
import { itemOfEvent } from '../../src/programs/console/model/changes.ts';
import type { Instance } from '../../src/programs/console/model/messages.ts';
import { serviceState } from '../../src/shared/model/health/service-state.ts';
import { messageOf, put } from '../unit/programs/console/instance-of.ts';
import { FakeContext } from '../support/cli-context.ts';
import { run } from '../support/cli-run.ts';
import {
  AGENT,
  startWriteFixture,
  type WriteFixture,
} from '../unit/integrations/consul/api/write-fixture.ts';
import { NO_LIMIT, selectorOf } from '../unit/core/registry/fixtures.ts';

const WEB = { Name: 'web', Port: 80, Check: { TTL: '1h', Status: 'passing' } };

const split = [{ selector: { tags: ['old'] }, percent: 0 }];
const FILE = JSON.stringify([
  { name: 'web', split },
  { name: 'copies', selector: { services: ['web'] }, split },
]);

async function cli(api: WriteFixture, line: string): Promise<string> {
  const context = new FakeContext();
  context.files.set('split.json', FILE);
  // Each command needs its own request ids.
  context.randomHex = (bytes) => randomBytes(bytes).toString('hex');
  const { exitCode, out, err } = await run(`${line} --endpoints ${api.env.address}`, context);
  expect(exitCode, err).toBe(0);
  return line === 'status' ? err : out;
}

interface Row {
  readonly state: string;
  readonly enter: (api: WriteFixture) => Promise<unknown>;
  readonly label: string;
  readonly category: string;
  /** Absent if the instance gets traffic. */
  readonly exclusion?: string;
}

const maintenance = { label: 'maintenance', category: 'maintenance', exclusion: 'in maintenance' };
const ROWS: readonly Row[] = [
  {
    state: 'a warning',
    enter: (api) => api.put('agent/check/warn/service:web'),
    label: 'warning',
    category: 'healthy',
  },
  { state: 'maintenance', enter: (api) => cli(api, `maintenance on web:${AGENT}`), ...maintenance },
  {
    state: 'agent maintenance',
    enter: (api) => api.put('agent/maintenance?enable=true'),
    ...maintenance,
  },
  {
    state: 'service maintenance',
    enter: (api) => api.put('agent/service/maintenance/web?enable=true'),
    ...maintenance,
  },
  {
    state: 'no port',
    enter: (api) => api.register({ ...WEB, Port: 0 }),
    label: 'no port',
    category: 'healthy',
    exclusion: 'without a port',
  },
  {
    state: 'a subset at 0%',
    enter: (api) => cli(api, 'define --file split.json'),
    label: '0% of split',
    category: 'starting',
    exclusion: 'at 0% of the split',
  },
];

const instancesOf = (api: WriteFixture, name: string): readonly Instance[] =>
  api.env.node.registry
    .list(selectorOf({ services: [name] }), undefined, NO_LIMIT)
    .records.map(({ encoded }) => JSON.parse(encodeInstance(encoded)) as Instance);

function consoleText(api: WriteFixture, name: string): readonly string[] {
  return instancesOf(api, name).map((instance) => {
    return itemOfEvent({
      id: 1,
      atMs: 0,
      instance,
      before: undefined,
      isGone: false,
      reason: '',
      actor: '',
    }).what;
  });
}

test.for(ROWS)('$state', async ({ enter, label, category, exclusion }) => {
  await using api = await startWriteFixture();
  await using client = rollcall({ endpoints: api.env.address });
  await cli(api, 'protect --all --off');
  await api.register({ ...WEB, Tags: ['old'] });
  await cli(api, 'define copies --from web');
  const services = ['web', 'copies'].map((name) => client.service(name));
  await Promise.all(services.map((service) => service.ready()));
  await enter(api);

  const counted = { states: { [category]: 1 } };
  expect(JSON.parse(await cli(api, 'top --json'))).toMatchObject({ services: [counted, counted] });
  for (const service of services) {
    const { name } = service;
    expect(await cli(api, `instances ${name}`)).toContain(`(${label})`);
    expect(consoleText(api, name)).toEqual([expect.stringContaining(label)]);
    const id = name === 'web' ? `web:${AGENT}` : `web:${AGENT}@copies`;
    expect(await cli(api, `explain ${id}`)).toContain(
      exclusion ? 'gets no traffic' : 'gets traffic',
    );
    await expect.poll(() => service.instances.length).toBe(exclusion ? 0 : 1);
    if (exclusion === undefined) continue;
    expect(await cli(api, `explain --service ${name}`)).toContain(`: 1 ${exclusion}`);
    expect(() => service.pick()).toThrow(`: 1 ${exclusion}`);
  }
});

const CRITICAL = '--check {"reported":{},"initial_status":"critical"}';
const register = (id: number, flags = ''): string =>
  `register --service web --id w${id} --host 127.0.0.1 --port ${id} --ttl-ms 1h ${flags}`.trim();

test.for<readonly [state: string, cause: string, lines: readonly string[]]>([
  ['healthy', '1 in maintenance', [register(1), register(2), 'maintenance on w2']],
  [
    'healthy',
    '1 active, 1 standby',
    [register(1), register(2, '--status starting --meta rollcall.standby=w2')],
  ],
  ['degraded', '1 failing reported', [register(1), register(2, CRITICAL)]],
  ['down', '2 failing reported', [register(1, CRITICAL), register(2, CRITICAL)]],
  ['down', '', [register(1), 'deregister w1 --reason ttl_expired']],
  ['stopped', '', [register(1), 'deregister w1']],
])('a service is %s: %s', async ([state, cause, lines]) => {
  await using api = await startWriteFixture();
  for (const line of [...lines.slice(0, 1), 'protect --all', ...lines.slice(1)])
    await cli(api, line);

  expect(await cli(api, 'services')).toMatch(new RegExp(`\\nweb .* ${state} +${cause}`));
  const [headline] = (await cli(api, 'explain web')).split('\n');
  expect(headline).toBe(`web is ${state}${cause && `: ${cause}`}`);
  const problem = /^web is (\w+)/m.exec(await cli(api, 'status'))?.[1];
  expect(problem).toBe(state === 'down' ? state : undefined);
  const top = JSON.parse(await cli(api, 'top --json')) as Record<string, object[]>;
  expect(top['empty_services'] ?? top['services']).toMatchObject([{ state }]);

  const catalogue = new Catalogue();
  catalogue.apply(messageOf(instancesOf(api, 'web').map(put), { reset: true }), 0);
  const listed = JSON.parse(await cli(api, 'services --json')) as {
    empty_services?: ServiceName[];
  };
  catalogue.setEmpty(listed.empty_services ?? []);
  expect(catalogue.services().map((one) => serviceState(countsOf(one)))).toEqual([state]);
});

test('explain gives the cause and the remedy first, and a shared reason once', async () => {
  await using api = await startWriteFixture();
  for (const id of [1, 2, 3]) await cli(api, register(id, CRITICAL));
  await cli(api, register(4, '--status draining'));
  expect((await cli(api, 'explain web')).split('\n')).toEqual([
    'web is down: 3 failing reported, 1 draining',
    'Repair the instance, or correct its check "reported".',
    '',
    '4 registered: 3 failing reported, 1 draining',
    expect.stringMatching(/^w1 gets no traffic: its check/),
    'The same applies to w2, w3.',
    expect.stringMatching(/^w4 gets no traffic: it is draining/),
  ]);
});

test('top has a column for the instances at 0% of a split', async () => {
  await using api = await startWriteFixture();
  await cli(api, register(1, '--tag old'));
  await cli(api, register(2));
  await cli(api, 'define --file split.json --force');
  expect(await cli(api, 'top')).toMatch(/HEALTHY +0% OF SPLIT +STARTING[^]*web +1 +1 +0/);
});

test('the JSON of top counts a standby as starting', async () => {
  await using api = await startWriteFixture();
  await cli(api, register(1, '--status starting --meta rollcall.standby=w1'));
  expect(JSON.parse(await cli(api, 'top --json'))).toMatchObject({
    services: [{ starting: 1, states: { starting: 1 }, standby: 1 }],
  });
  expect(await cli(api, 'top')).toMatch(/HEALTHY +STANDBY +STARTING.*\n.*web +down +1 +0/);
  expect(await cli(api, 'instances web')).toMatch(/:1 +standby /);
});
