// Short-lived services with ever-new names, each read through every API that caches by name. The
// nodes' memory must level off once the history and the other bounded tables are full.
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { encode } from 'dns-packet';
import { expect } from 'vitest';
import { residentMegabytes } from '../../../bench/load/process-memory.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { queryOf, queryOverUdp } from '../../../support/dns-client.ts';
import { listenerAddress } from '../../../support/listener-address.ts';
import { print } from '../../../support/print.ts';
import { ProcessCluster, type ProcessNode } from '../../../support/process-cluster.ts';
import { scenario } from '../../../support/scenario.ts';
import { integerVariable } from '../../../support/test-variables.ts';

const NAMES = integerVariable('NAMES', 120_000);
const NODES = integerVariable('NODES', 3);
const LIVE_SERVICES = 300;
const CLIENTS = 32;
const SAMPLES = 30;
/** The growth from the second third of the run to the last. */
const MAX_GROWTH = 1.1;
/** Well above the range in docs/operations/sizing.md, which depends on the host. */
const MAX_MEGABYTES = 600;

async function addressesOf({ logFile }: ProcessNode) {
  const dns = new URL(`dns://${await listenerAddress(logFile, 'dns')}`);
  return {
    http: `http://${await listenerAddress(logFile, 'http')}/v1`,
    consul: `http://${await listenerAddress(logFile, 'consul')}/v1`,
    dns: { host: dns.hostname, port: Number(dns.port) },
  };
}

async function send(method: string, url: string, body?: object): Promise<IncomingMessage> {
  const headers = body && { 'content-type': 'application/json' };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { method, headers }, resolve).on('error', reject).end(JSON.stringify(body));
  });
  if (response.statusCode !== 200) throw new Error(`${url}: ${await text(response)}`);
  return response;
}

/** Registers and reads one service, and deregisters an earlier one. */
async function useService(
  { http, consul, dns }: Awaited<ReturnType<typeof addressesOf>>,
  number: number,
): Promise<void> {
  const name = `job-${number}`;
  const instance = { service_name: name, instance_id: name, host: '127.0.0.1', port: 8080 };
  const body = { ...instance, ttl_ms: 600_000, metadata: { build: name } };
  await send('POST', `${http}/register`, body).then(text);
  const watch = await send('GET', `${http}/services/${name}/watch`);
  const entries = await send('GET', `${consul}/health/service/${name}?consistent`);
  expect(await text(entries)).toContain(name);
  for (const zone of ['default.svc.cluster.local', 'service.consul']) {
    const query = encode(queryOf(`${name}.${zone}`, 'A'));
    const { answers } = await queryOverUdp(dns, [query], 10_000);
    expect(answers).toHaveLength(1);
  }
  watch.destroy();
  await send('DELETE', `${http}/instances/job-${number - LIVE_SERVICES}`).then(text);
}

scenario('memory follows the live data', async () => {
  const listeners = ['http', 'consul', 'dns'].flatMap((api) => [`--listen-${api}`, '127.0.0.1:0']);
  // The clients saturate a small host, and an election would fail a request.
  const flags = [...listeners, '--election-ms', '3000'];
  await using cluster = await ProcessCluster.start({ nodes: NODES, flags });
  await cluster.waitForLeader();
  const nodes = await Promise.all(cluster.nodes.map(addressesOf));
  const peaks: number[] = [];
  let next = 0;
  const client = async (end: number): Promise<void> => {
    while (next < end) await useService(defined(nodes[next % NODES], 'a node runs'), next++);
  };
  for (let sample = 1; sample <= SAMPLES; sample++) {
    await Promise.all(Array.from({ length: CLIENTS }, () => client((NAMES * sample) / SAMPLES)));
    const sizes = cluster.nodes.map(({ pid }) => Math.round(residentMegabytes([pid])));
    print(`${next} names: ${sizes.join(', ')} MB`);
    peaks.push(Math.max(...sizes));
  }
  const peakOf = (third: number): number =>
    Math.max(...peaks.slice((third * SAMPLES) / 3, ((third + 1) * SAMPLES) / 3));
  expect(peakOf(2)).toBeLessThan(peakOf(1) * MAX_GROWTH);
  expect(Math.max(...peaks)).toBeLessThan(MAX_MEGABYTES);
  return `${NAMES} names: at most ${[0, 1, 2].map(peakOf).join(', ')} MB in each third`;
});
