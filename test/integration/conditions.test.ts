// One table of instance states reads the same in every view, for an instance and for its copy.
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { encodeInstance } from '../../src/api/http/encode.ts';
import { rollcall } from '../../src/client/sdk.ts';
import { itemOfEvent } from '../../src/programs/console/model/changes.ts';
import type { Instance } from '../../src/programs/console/model/messages.ts';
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
  return out;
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

function consoleText(api: WriteFixture, name: string): readonly string[] {
  return api.env.node.registry
    .list(selectorOf({ services: [name] }), undefined, NO_LIMIT)
    .records.map(({ encoded }) => {
      const instance = JSON.parse(encodeInstance(encoded)) as Instance;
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
