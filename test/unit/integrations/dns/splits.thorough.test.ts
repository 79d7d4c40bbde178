// The shares of a split in responses that omit instances, and in mirrored services.
import { expect, test } from 'vitest';
import { addressRecords, firstRecord } from '../../../../src/integrations/dns/records.ts';
import { RR_TYPE } from '../../../../src/integrations/dns/wire.ts';
import type { Instance } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { clientFor } from '../../../support/client-for.ts';
import { type DnsResponse, queryOf, queryOverTcp } from '../../../support/dns-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { record, startMirror, startSite } from '../mirror/mirror-fixture.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { startDnsFixture } from './dns-fixture.ts';

const dns = disposeAfterAll(await startDnsFixture({ consulDatacenter: 'dc1' }));
await newestLevel(dns.env.node);
const client = clientFor([dns.env.address]);
disposeAfterAll({ [Symbol.asyncDispose]: async () => client.close() });

const ZONES = ['service.consul', 'default.svc.cluster.local'];
const POLL = { timeout: 20_000 };

/** The version is also the port and the second byte of the address. */
const instancesOf = (service: string, version: number, length: number): Instance[] =>
  Array.from({ length }, (_, at) =>
    record(`${service}-${version}-${at}`, {
      service_name: service,
      version: `v${version}`,
      host: `127.${version}.${at >> 8}.${at & 255}`,
      port: version,
    }),
  );
const splitOf = (name: string, percent: number) => ({
  definition: { name, split: [{ selector: { version: 'v2' }, percent }] },
});

async function percentOf(version: number, response: Promise<DnsResponse>): Promise<number> {
  let [part, total] = [0, 0];
  for (const answer of (await response).answers ?? []) {
    if (answer.type !== 'SRV') continue;
    total += answer.data.weight ?? 0;
    if (answer.data.port === version) part += answer.data.weight ?? 0;
  }
  return (100 * part) / total;
}

test('addresses beyond the size of a message come first as often as their weights say', () => {
  const endpoints = Array.from({ length: 10_000 }, (_, at) => ({
    address: String(at).padStart(4, '0'),
    weight: at < 9000 ? 1 : 9,
    subset: at < 9000 ? 'rest' : '1',
  }));
  const answer = addressRecords(RR_TYPE.a, endpoints);
  const firsts = Array.from({ length: 1000 }, (_, offset) => firstRecord(answer, offset));
  expect(firsts.filter((at) => at >= 9000).length).toBeCloseTo(500, -1);
  expect(answer.records.bytes.subarray(-4).toString()).toBe('9999');
});

test('SRV responses that omit instances keep the share of each subset', async () => {
  const all = [...instancesOf('big', 1, 1600), ...instancesOf('big', 2, 10)];
  while (all.length > 0) await client.registerBatch({ instances: all.splice(0, 100) });
  const server = { host: '127.0.0.1', port: dns.port };
  for (const percent of [50, 1, 90]) {
    await client.definitions.put(splitOf('big', percent));
    for (const name of ZONES.map((zone) => `big.${zone}`)) {
      const overTcp = () => percentOf(2, queryOverTcp(server, queryOf(name, 'SRV'), 5000));
      await expect.poll(overTcp, POLL).toBeCloseTo(percent, 0);
      await expect.poll(() => percentOf(2, dns.query(name, 'SRV')), POLL).toBeCloseTo(percent, 0);
      expect(await dns.query(name, 'SRV')).toMatchObject({ flag_tc: true });
    }
  }
});

test('a mirrored canary keeps its share, also in the services that copy it', async () => {
  await using west = await startSite();
  await west.put(...instancesOf('m', 1, 2), ...instancesOf('m', 2, 2));
  await west.client.definitions.put(splitOf('m', 1));
  await client.registerBatch({ instances: instancesOf('m', 3, 2) });
  await client.definitions.put({ definition: { name: 'm', failover: ['m-west'], min_healthy: 3 } });
  await client.definitions.put({
    definition: { name: 'both', selector: { services: ['m', 'm-west'] } },
  });
  await using mirror = startMirror(west, dns.env);
  await mirror.logs('synced');
  for (const [service, canary, own] of [
    ['m-west', 1, 0],
    ['m', 0.67, 33.33],
    ['both', 0.67, 33.33],
  ] as const) {
    for (const name of ZONES.map((zone) => `${service}.${zone}`)) {
      expect(await percentOf(2, dns.query(name, 'SRV')), name).toBeCloseTo(canary, 1);
      expect(await percentOf(3, dns.query(name, 'SRV')), name).toBeCloseTo(own, 1);
    }
    let firsts = 0;
    for (let query = 0; query < 200; query++) {
      const [first] = (await dns.query(`${service}.service.consul`, 'A')).answers ?? [];
      if (first?.type === 'A' && first.data.startsWith('127.2.')) firsts += 1;
    }
    expect(firsts, service).toBeLessThan(20);
  }

  await west.client.definitions.delete({ name: 'm' });
  const weights = async (): Promise<number[]> =>
    (await client.listInstances({ selector: { services: ['m'] } })).instances.map(
      ({ weight }) => weight,
    );
  await expect.poll(weights, POLL).toEqual([100, 100, 100, 100, 100, 100]);
});

test('an instance without capacity for the subset key is still mirrored', async () => {
  await using west = await startSite();
  await using east = await startSite();
  const metadata = Object.fromEntries(Array.from({ length: 62 }, (_, at) => [`k${at}`, '']));
  await west.put(record('a', { metadata }));
  await west.client.definitions.put({ ...splitOf('payment', 1), force: true });
  await using mirror = startMirror(west, east);
  await mirror.logs('synced');
  expect(await east.statuses()).toBe('west:a HEALTHY');
});
