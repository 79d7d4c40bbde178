// One table of inputs gives the same instance through flags, files, HTTP, the SDK and the test
// registry. The node has no prober, so no check connects.
import { createServer, type Server } from 'node:http';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { Rollcall } from '../../../../src/client/rollcall.ts';
import { rollcall } from '../../../../src/client/sdk.ts';
import { ManualClock } from '../../../../src/client/testing/manual-clock.ts';
import { memoryApi } from '../../../../src/client/testing/memory-api.ts';
import { MemoryRegistry } from '../../../../src/client/testing/memory-registry.ts';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';
import { encodeInstance } from '../../../../src/api/http/encode.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { startHttpFixture } from '../../api/http/http-fixture.ts';
import { runAt } from '../../programs/cli/live-cli.ts';

const http = disposeAfterAll(await startHttpFixture());
await newestLevel(http.env.node);
const sdk = rollcall({ endpoints: http.env.address });
const memory = new MemoryRegistry(new ManualClock());
const inMemory = new Rollcall({ api: memoryApi(memory), namespace: 'default', logger: undefined });
afterAll(() => Promise.all([sdk.close(), inMemory.close()]));

const servers: Server[] = [];
afterAll(() => servers.forEach((server) => server.close()));

function listening(): Server {
  const server = createServer().listen(0, '127.0.0.1');
  servers.push(server);
  return server;
}

const VALID = { id: '', host: '127.0.0.1', port: 1, check: 'reported', ttlMs: 3_600_000 };
type Input = typeof VALID;
let count = 0;
const inputOf = (fields: Partial<Input>): Input => ({ ...VALID, id: `i${count++}`, ...fields });
const documentOf = ({ id, ...rest }: Input): object => ({
  service_name: 's',
  instance_id: id,
  ...rest,
});

async function cli(args: readonly string[], f = ''): Promise<string> {
  const { out, err } = await runAt(http.env.address, args, { files: { f } });
  return out || err;
}

/** Each resolves with the output or the error. */
const WAYS: Readonly<Record<string, (input: Input) => Promise<string>>> = {
  flags: ({ ttlMs, ...rest }) =>
    cli([
      'register',
      '--service=s',
      `--ttl-ms=${ttlMs}`,
      ...Object.entries(rest).map(([name, value]) => `--${name}=${value}`),
    ]),
  file: (input) => cli(['register', '--file=f'], JSON.stringify(documentOf(input))),
  http: async (input) => JSON.stringify(await http.send('POST', '/v1/register', documentOf(input))),
  sdk: (input) => sdk.register('s', listening(), input).then(() => '', String),
};

function comparable({ host, port, weight, ttl_ms, checks }: Record<string, unknown>): object {
  return { host, port, weight, ttl_ms, checks };
}

test.for([
  ['grpc:localhost:9000', { grpc: { port: 9000, service: '' } }],
  ['grpcs:127.0.0.1:2/my.Service', { grpc: { port: 2, service: 'my.Service', tls: true } }],
  ['grpc:my.Service', { grpc: { port: 0, service: 'my.Service' } }],
  ['reported:10s', { reported: { ttl_ms: 10_000 }, interval_ms: 0 }],
  ['REPORTED', { name: 'reported', reported: { ttl_ms: 0 } }],
  ['tcp:localhost:2', { tcp: { port: 2 }, interval_ms: 10_000, timeout_ms: 2000 }],
  ['tcp:1', { tcp: { port: 0 } }],
  ['http', { http: { path: '/', method: 'GET' } }],
  ['https://[::1]:2?deep', { http: { path: '/?deep', port: 2, tls: true } }],
  ['/health?only=db,http', { http: { path: '/health?only=db,http' } }],
] as const)('%s is the same check everywhere', async ([check, expected]) => {
  const own = await inMemory.register('s', listening(), inputOf({ check }));
  const record = memory.registry.get('default', own.id);
  const reference = comparable(JSON.parse(encodeInstance(record?.encoded ?? new Uint8Array())));
  expect(reference).toMatchObject({ weight: 100, checks: [expected] });
  for (const [way, register] of Object.entries(WAYS)) {
    const input = inputOf({ check });
    await register(input);
    const { instance } = JSON.parse(await cli(['get', input.id, '--json']));
    expect(comparable(instance), way).toEqual(reference);
  }
});

function collectWarnings(): () => string {
  const messages: string[] = [];
  const listener = ({ message }: Error): void => void messages.push(message);
  process.on('warning', listener);
  onTestFinished(() => void process.off('warning', listener));
  return () => messages.join('\n');
}

test.for([
  [{ host: '127.0.0.1:8080' }, 'has a port'],
  [{ id: 'a/b' }, 'has the character /'],
  [{ ttlMs: 100 }, '100 ms is too short'],
  [{ check: 'reported:100ms' }, '100 ms is too short'],
  [{ check: '/up#top' }, 'has the character #'],
] as const)('%o is rejected everywhere, and the test registry warns', async ([fields, problem]) => {
  for (const [way, register] of Object.entries(WAYS)) {
    expect(await register(inputOf(fields)), way).toContain(problem);
  }
  const warnings = collectWarnings();
  const registry = testRegistry();
  registry.put('s', inputOf(fields));
  expect(registry.instances).toMatchObject([{ weight: 100 }]);
  await expect.poll(warnings).toContain(problem);
});
