// Version 0.2.0 ignored the options that were added later, so an invalid value is only a warning.
import { setImmediate } from 'node:timers/promises';
import { aroundAll, expect, test } from 'vitest';
import { rollcall, type Rollcall } from '../../../src/client/sdk.ts';
import { ProcessCluster } from '../../support/process-cluster.ts';
import { serve } from './adapters/http-instances.ts';

let client: Rollcall;
let endpoints: readonly string[];
let port = 0;
let services = 0;
const warnings: string[] = [];

aroundAll(async (runTests) => {
  await using cluster = await ProcessCluster.start({ nodes: 1 });
  await using instance = await serve((_request, response) => response.end());
  port = Number(instance.address.split(':')[1]);
  endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  await using opened = rollcall({ endpoints });
  client = opened;
  process.on('warning', ({ message }) => warnings.push(message));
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
  [{ check: http({ tlsCa: 'PEM', tlsVerify: false }) }, 'check.tlsCa is ignored'],
  [{ check: http({ bodyContains: /ok/, body: {} }) }, 'check.bodyContains:'],
  [{ check: http({ expectedStatuses: 'ok', maxRedirects: 21 }) }, 'http.expected_statuses:'],
  [{ check: http({ initialStatus: 'up', deregisterAfterMs: '1m' }) }, 'check.initialStatus:'],
  [{ check: http({ address: 'a b', host: 'a b', maxRedirects: -1 }) }, 'checks[0].address:'],
  [{ drainMs: '1m' }, 'drainMs: "1m" is not from 0 to 3600000 milliseconds'],
  [{ graceMs: -1 }, 'graceMs: -1 is not from 0 to'],
  [{ minDrainMs: Number.NaN }, 'minDrainMs: NaN is not from 0 to'],
  [{ close: true }, 'close: must be a function'],
  [{ permanent: 'no' }, 'permanent: must be true or false'],
  [{ permanent: true }, 'permanent: requires an id'],
  [{ permanent: true, id: 'a', ttlMs: 60_000 }, 'permanent: cannot be combined with ttlMs'],
  [{ PORT: '1' }, 'unknown option "PORT"'],
  [{ permanently: true }, 'unknown option "permanently"'],
])('an instance with %j becomes healthy', async ([options, warning]) => {
  const service = `s${++services}`;
  await register(service, options);
  await client.service(service).ready();
  expect(warnings.join('\n')).toContain(warning);
});

test.for([
  [{ http: 'up' }, 'http.path:'],
  [{ http: '/', tls: true, tlsCa: 'ca.pem' }, 'http.tls_ca:'],
  [{ reported: true, name: 'A B' }, 'name:'],
] as const)('the check %j, which never worked, is rejected', async ([check, field]) => {
  await expect(register('rejected', { check })).rejects.toThrow(field);
});

test('a client, a pick and a shutdown ignore invalid newer options', async () => {
  const options: object = { cacheFile: false, endpointOrder: 1, cacheSize: 1 };
  await using other = rollcall({ endpoints, ...options });
  const me = await register('picked', {});
  const service = other.service('picked', { affinity: true as never });
  await service.ready();
  service.pick({ key: 7 as never }).cancel();
  await me.leave({ drainMs: null, graceMs: 'x' } as never);
  await setImmediate();
  for (const name of ['cacheFile', 'endpointOrder', 'affinity', 'key']) {
    expect(warnings.join('\n')).toContain(`rollcall: ${name}: `);
  }
});
