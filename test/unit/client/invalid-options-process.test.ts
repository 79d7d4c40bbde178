// An invalid option is an error, because ignoring it would register or call something else.
import { aroundAll, expect, test } from 'vitest';
import { rollcall, type Rollcall } from '../../../src/client/sdk.ts';
import { ProcessCluster } from '../../support/process-cluster.ts';
import { serve } from './adapters/http-instances.ts';

let client: Rollcall;
let endpoints: readonly string[];
let port = 0;
let services = 0;

aroundAll(async (runTests) => {
  await using cluster = await ProcessCluster.start({ nodes: 1 });
  await using instance = await serve((_request, response) => response.end());
  port = Number(instance.address.split(':')[1]);
  endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  await using opened = rollcall({ endpoints });
  client = opened;
  await runTests();
});

const register = (service: string, options: object): ReturnType<Rollcall['register']> =>
  client.register(service, { port }, { host: '127.0.0.1', signals: false, ...options });
const http = (fields: object): object => ({ http: '/up', intervalMs: 1000, ...fields });

test.concurrent.for<readonly [object, string]>([
  [{ check: http({ name: 'Payment API' }) }, 'checks[0].name: has'],
  [{ check: [http({ name: 'a' }), http({ name: 'a' })] }, 'checks[1].name: is already'],
  [{ check: http({ headers: { authorization: undefined } }) }, 'check.headers.authorization:'],
  [{ check: http({ method: 'PUT', headers: { Host: 'a' } }) }, 'http.headers: must not'],
  [{ check: http({ tls: 'false' }) }, 'check.tls: must be true or false, not string'],
  [{ check: http({ tls: null }) }, 'check.tls: must be true or false, not null'],
  [{ check: http({ tlsCa: 'PEM', tlsVerify: false }) }, 'check.tlsCa: applies only with TLS'],
  [{ check: 'http://other:9000/up' }, 'targets other'],
  [{ status: 'draining' }, 'status: invalid value "draining"'],
  [{ check: http({ bodyContains: /ok/, body: {} }) }, 'check.body:'],
  [{ check: http({ expectedStatuses: 'ok', maxRedirects: 21 }) }, 'http.expected_statuses:'],
  [{ check: http({ initialStatus: 'up', deregisterAfterMs: '1m' }) }, 'check.initialStatus:'],
  [{ check: http({ address: 'a b', host: 'a b' }) }, 'checks[0].address:'],
  [{ drainMs: '1m' }, 'drainMs: "1m" is not from 0 to 3600000 milliseconds'],
  [{ graceMs: -1 }, 'graceMs: -1 is not from 0 to'],
  [{ minDrainMs: Number.NaN }, 'minDrainMs: NaN is not from 0 to'],
  [{ close: true }, 'close: must be a function'],
  [{ permanent: 'no' }, 'permanent: must be true or false'],
  [{ permanent: true }, 'permanent: requires an id'],
  [{ permanent: true, id: 'a', ttlMs: 60_000 }, 'permanent: cannot be combined with ttlMs'],
  [{ drainMS: 1 }, 'did you mean drainMs?'],
])('an instance with %j is rejected', async ([options, problem]) => {
  await expect(register(`s${++services}`, options)).rejects.toThrow(problem);
});

test.for([
  [{ http: 'up' }, 'http.path:'],
  [{ http: '/', tls: true, tlsCa: 'ca.pem' }, 'http.tls_ca:'],
  [{ reported: true, name: 'A B' }, 'name:'],
] as const)('the check %j is rejected', async ([check, field]) => {
  await expect(register('rejected', { check })).rejects.toThrow(field);
});

test.for([{ cacheFile: false }, { endpointOrder: 1 }])('a client rejects %j', (options: object) => {
  expect(() => rollcall({ endpoints, ...options })).toThrow(`${Object.keys(options).join()}: `);
});

test('a service, a pick and the adapters reject invalid options', () => {
  expect(() => client.service('picked', { affinity: true as never })).toThrow('affinity: ');
  expect(() => client.service('picked').pick({ key: 7 as never })).toThrow('key: ');
  const misspelt: object = { namspace: 'test' };
  expect(() => client.httpAgent(misspelt)).toThrow('did you mean namespace?');
  expect(() => client.grpc(misspelt)).toThrow('did you mean namespace?');
});
