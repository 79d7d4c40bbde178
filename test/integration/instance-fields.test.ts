// Every field of the field table passes through each API, a restart, a snapshot, a copy and a
// mirror. The samples follow from the fields' types, so a new field needs no change here. Consul's
// API, DNS and xDS have the fixed fields of their own formats.
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { watch } from '../../src/client/index.ts';
import { rollcall } from '../../src/client/sdk.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import { NEWEST_LEVEL } from '../../src/shared/model/levels/command-levels.ts';
import { emptyInstance } from '../../src/shared/model/instance/empty-instance.ts';
import { INSTANCE_FIELDS, TEXT_FIELDS } from '../../src/shared/model/instance/instance-fields.ts';
import type { Instance__Output as Instance } from '../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { FakeContext } from '../support/cli-context.ts';
import { run } from '../support/cli-run.ts';
import { clientFor } from '../support/client-for.ts';
import { httpAddressesOf } from '../support/http-addresses.ts';
import { until } from '../support/poll.ts';
import { ProcessCluster, ProcessNode, serverCommand } from '../support/process-cluster.ts';
import { startMirror, startSite } from '../unit/integrations/mirror/mirror-fixture.ts';

type Row = (typeof INSTANCE_FIELDS)[number];
type Fields = Record<string, unknown>;

const target = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
await once(target, 'listening');
const { port } = target.address() as AddressInfo;
const cluster = await ProcessCluster.start({ nodes: 1, flags: ['--listen-http', '127.0.0.1:0'] });
const node = defined(cluster.nodes[0], 'a node');
const client = clientFor([node.clientAddress]);
await until('the newest level', async () => (await node.status()).command_level === NEWEST_LEVEL);
afterAll(async () => {
  client.close();
  target.close();
  await cluster.stop();
});

const scalar = (value: string | number) => [value, String(value)] as const;

/** A value of the field that is not its default, and the arguments of its flag. */
function sampleOf({ type, name, number }: Row): readonly [unknown, ...string[]] {
  const samples: Partial<Record<Row['type'], readonly [unknown, ...string[]]>> = {
    name: scalar(name.replace('_', '-')),
    text: scalar(`${name} in Zürich`),
    host: scalar('127.0.0.1'),
    port: scalar(port),
    count: scalar(number),
    milliseconds: scalar(600_000 + number),
    boolean: [true],
    textList: [[name], name],
    textMap: [{ [name]: 'é' }, `${name}=é`],
    portMap: [{ [name]: number }, `${name}=${number}`],
    checks: [[{ tcp: {} }], 'tcp'],
    origin: [{ source: name, agent: '', details: 'é' }],
  };
  return defined(samples[type], `a sample of ${type}`);
}

const BODY = INSTANCE_FIELDS.filter(({ isState }) => !isState);
/** Some fields exclude each other, so each instance has these and one other field. */
const isInEvery = ({ type }: Row): boolean => ['name', 'host', 'port', 'checks'].includes(type);
const rowsWith = (row: Row): readonly Row[] => BODY.filter((one) => one === row || isInEvery(one));
const fieldsWith = (row: Row, id: string): Fields => ({
  ...Object.fromEntries(rowsWith(row).map((one) => [one.name, sampleOf(one)[0]])),
  instance_id: id,
});
const [namespace, service] = ['namespace', 'service-name'];

async function cli(args: readonly string[], file = ''): Promise<string> {
  const context = new FakeContext();
  context.files.set('file.json', file);
  context.randomHex = (bytes) => randomBytes(bytes).toString('hex');
  context.environment['ROLLCALL_ENDPOINTS'] = node.clientAddress;
  const { exitCode, out, err } = await run(args, context);
  expect(exitCode, err).toBe(0);
  return out;
}

async function http(path: string, body?: object): Promise<Fields> {
  const [address] = await httpAddressesOf(cluster);
  const request = body && { method: 'POST', body: JSON.stringify(body) };
  const response = await fetch(`http://${address}/v1/${path}?namespace=${namespace}`, request);
  const text = await response.text();
  expect(response.status, text).toBe(200);
  return JSON.parse(text) as Fields;
}

const get = async (id: string): Promise<Instance> =>
  defined((await client.getInstance({ namespace, instance_id: id })).instance ?? undefined, id);
const list = async (name = service): Promise<readonly Instance[]> =>
  (await client.listInstances({ selector: { namespace, services: [name] } })).instances;

const WRITERS: Readonly<Record<string, (row: Row, id: string) => Promise<unknown>>> = {
  register: (row, id) => client.register({ instance: fieldsWith(row, id) }),
  batch: (row, id) => client.registerBatch({ instances: [fieldsWith(row, id)] }),
  http: (row, id) => http('register', fieldsWith(row, id)),
  file: (row, id) => cli(['register', '--file', 'file.json'], JSON.stringify(fieldsWith(row, id))),
  flags: (row, id) => {
    const rows = rowsWith(row).filter(({ name }) => name !== 'instance_id');
    const flags = rows.flatMap((one) => [one.flag ?? '', ...(sampleOf(one).slice(1) as string[])]);
    return cli(['register', '--id', id, ...flags]);
  },
};

beforeAll(() =>
  client.registerBatch({ instances: BODY.map((row) => fieldsWith(row, `sample-${row.name}`)) }),
);

test.for(Object.entries(WRITERS))('%s stores every field', async ([writer, write]) => {
  for (const row of BODY.filter(({ flag }) => writer !== 'flags' || flag !== undefined)) {
    const id = `${writer}-${row.name}`;
    await write(row, id);
    expect(await get(id), row.name).toMatchObject(fieldsWith(row, id));
  }
});

/** Once the checks have passed, no field changes any more. */
async function settled(): Promise<readonly Instance[]> {
  await until('passing checks', async () =>
    (await list()).every(({ status }) => status === 'HEALTHY'),
  );
  const instances = await list();
  expect(instances.length).toBeGreaterThanOrEqual(BODY.length);
  return instances;
}

/** JSON has enums in lower case. A linearizable GetInstance has a later heartbeat time. */
const asJson = (instance: Instance): Fields => ({
  ...instance,
  status: instance.status.toLowerCase(),
  lifecycle: instance.lifecycle.toLowerCase(),
  checks: instance.checks.map(({ name }) => expect.objectContaining({ name })),
  last_heartbeat_ms: expect.any(String),
});

test('watches, HTTP and the CLI return every field', async () => {
  const instances = await settled();
  const selector = { namespace, services: [service] };
  const options = { selector, resumeToken: '', signal: AbortSignal.timeout(10_000) };
  for await (const { changes } of watch(client, options)) {
    expect(changes.map(({ instance }) => instance)).toEqual(instances);
    break;
  }
  const expected = instances.map(asJson);
  expect((await http(`services/${service}/instances`))['instances']).toEqual(expected);
  const listed = await cli(['instances', service, '--namespace', namespace, '--json']);
  expect((JSON.parse(listed) as Fields)['instances']).toEqual(expected);
  for (const row of TEXT_FIELDS) {
    expect(await cli(['get', `${namespace}/sample-${row.name}`])).toContain(sampleOf(row)[0]);
  }
});

test('the SDK registers and returns every text field', async () => {
  const texts = Object.fromEntries(TEXT_FIELDS.map((row) => [row.key, sampleOf(row)[0]]));
  const sdk = rollcall({ endpoints: node.clientAddress });
  try {
    await sdk.register('sdk', { port }, { ...texts, id: 'sdk', signals: false });
    expect(await sdk.instance('sdk')).toMatchObject(texts);
  } finally {
    await sdk.close();
  }
});

/** Compares the record that was derived from each field's instance with the field's row. */
function expectDerived(records: readonly Instance[], rule: 'isCopied' | 'isMirrored'): void {
  for (const row of BODY) {
    const id = `sample-${row.name}`;
    const record = records.find(({ instance_id: one }) => one.split(/[:@]/).includes(id));
    const value = { [row.name]: fieldsWith(row, id)[row.name] };
    if (row[rule]) expect(record, row.name).toMatchObject(value);
    else expect(defined(record, id), row.name).not.toMatchObject(value);
  }
}

test.for([
  ['failover', { failover: [service] }],
  ['selector', { selector: { services: [service] } }],
] as const)('a copy by %s has the fields that the table names', async ([name, rule]) => {
  const { length } = await settled();
  await cli(['define', '--file', 'file.json'], JSON.stringify({ namespace, name, ...rule }));
  await until('the copies', async () => (await list(name)).length === length);
  expectDerived(await list(name), 'isCopied');
});

test('a mirrored record has the fields that the table names', async () => {
  const { length } = await settled();
  await using east = await startSite();
  await using _ = startMirror({ address: node.clientAddress }, east);
  await until('the records', async () => (await east.list(`${service}-west`)).length === length);
  expectDerived(await east.list(`${service}-west`), 'isMirrored');
});

test('a restart and a snapshot keep every field', async () => {
  const before = await settled();
  expect(Object.keys(before[0] ?? {}).toSorted()).toEqual(Object.keys(emptyInstance()).toSorted());
  await node.kill('SIGTERM');
  node.start();
  await cluster.waitForLeader();
  expect(await list()).toEqual(before);

  // A restore marks the instances of protected services as unconfirmed.
  await cli(['protect', '--all', '--off']);
  const file = join(cluster.directory, 'backup');
  const command = serverCommand(node);
  const at = command.indexOf('server');
  const save = ['snapshot', 'save', file, '--endpoints', node.clientAddress];
  await promisify(execFile)(process.execPath, [...command.slice(1, at), ...save]);
  await node.kill('SIGTERM');
  rmSync(node.dataDir, { recursive: true });
  await cli(['snapshot', 'restore', file, ...command.slice(at + 1)]);
  const restored = new ProcessNode(node, { command });
  cluster.forget(node);
  cluster.adopt(restored);
  restored.start();
  await cluster.waitForLeader();
  expect(await list()).toEqual(before);
});
