// Service definitions in a rolling upgrade: they are unavailable until the last node is upgraded,
// and the SDK of the earlier build then sees their results on a watch that it opened before.
import { deepStrictEqual, ok } from 'node:assert';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { type ServiceError, status } from '@grpc/grpc-js';
import type { rollcall } from '../../../../src/client/sdk.ts';
import { NEWEST_LEVEL } from '../../../../src/shared/model/command-levels.ts';
import { callNode, definitionsClient, rpc } from '../../../support/grpc-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { type Build, levelOf, switchNode, timeoutMs } from './roll.ts';

const CALL_MS = 10_000;
const definition = {
  name: 'web',
  selector: { services: ['pods'] },
  ports: [{ port: 80, target_port: 8443 }],
  split: [{ selector: { version: 'v2' }, percent: 10 }],
};

/** Resolves with the status name of a put, once it is not a transient one. */
async function put(address: string): Promise<string> {
  using client = definitionsClient(address);
  let code = status.UNAVAILABLE;
  const isFinal = async (): Promise<boolean> => {
    code = await rpc(client, 'putDefinition', { definition }, CALL_MS).then(
      () => status.OK,
      (error: ServiceError) => error.code,
    );
    return code !== status.UNAVAILABLE && code !== status.DEADLINE_EXCEEDED;
  };
  await pollUntil(isFinal, { what: `a response from ${address}`, timeoutMs });
  return status[code];
}

async function sdkOf({ main }: Build): Promise<typeof rollcall> {
  const entry = pathToFileURL(join(dirname(main), '../client/sdk.js')).href;
  return ((await import(entry)) as { readonly rollcall: typeof rollcall }).rollcall;
}

/** Throws on an unexpected response; resolves with a summary. */
export async function enableDefinitions(from: Build, to: Build): Promise<string> {
  await using cluster = await ProcessCluster.start({ main: from.main, startWithinMs: timeoutMs });
  const { endpoints } = cluster;
  const { clientAddress } = await cluster.waitForLeader(timeoutMs);
  for (const [service, version] of [
    ['web', 'v1'],
    ['pods', 'v2'],
  ] as const) {
    const address = { host: '127.0.0.1', port: 8080, ttl_ms: 3_600_000 };
    const instance = { service_name: service, instance_id: version, version, ...address };
    await callNode(clientAddress, CALL_MS, 'register', { instance });
  }
  await using client = (await sdkOf(from))({ endpoints });
  const web = client.service('web');
  const seen = (): readonly string[] =>
    web.instances.map(({ id, port, weight }) => `${id} port ${port} weight ${weight}`).toSorted();
  const untilSeen = (expected: readonly string[]): Promise<void> =>
    pollUntil(() => isDeepStrictEqual(seen(), expected), {
      what: `the SDK of ${from.name} to see ${expected.join(', ')}`,
      timeoutMs,
      explain: () => `it sees ${seen().join(', ')}`,
    });
  await untilSeen(['v1 port 8080 weight 100']);
  const putOnAll = (): Promise<readonly string[]> => Promise.all(endpoints.map(put));
  for (const id of cluster.nodes.map((node) => node.id)) {
    const codes = await putOnAll();
    deepStrictEqual(new Set(codes), new Set(['UNIMPLEMENTED']), `before ${id}: ${codes.join()}`);
    await switchNode(cluster, id, to);
  }
  await pollUntil(async () => (await putOnAll()).every((code) => code === 'OK'), {
    what: 'every node to accept the definition',
    timeoutMs,
    explain: () => cluster.logTails(),
  });
  await untilSeen(['v1 port 8080 weight 54000', 'v2@web port 8443 weight 6000']);
  await cluster.waitForEqualHashes();
  return `UNIMPLEMENTED until the last node; the SDK of ${from.name} then sees ${seen().join(', ')}`;
}

/** The SDK of 0.3.0 infers subsets from weights, and prefers its zone only within a subset. */
export async function keepZonePreference(from: Build, to: Build): Promise<string> {
  await using cluster = await ProcessCluster.start({ main: from.main, startWithinMs: timeoutMs });
  const leader = async (): Promise<string> =>
    (await cluster.waitForLeader(timeoutMs)).clientAddress;
  const register = async (at: number, version: string): Promise<void> => {
    const fields = { host: '127.0.0.1', port: 8000 + at, ttl_ms: 3_600_000, zone: `z${at % 3}` };
    const instance = { service_name: 'web', instance_id: `i${at}`, version, ...fields };
    await callNode(await leader(), CALL_MS, 'register', { instance });
  };
  for (let at = 0; at < 30; at++) await register(at, 'v1');
  await register(100, 'v2');
  await pollUntil(async () => (await put(await leader())) === 'OK', {
    what: 'the split',
    timeoutMs,
  });
  for (const id of cluster.nodes.map((node) => node.id)) await switchNode(cluster, id, to);
  await pollUntil(
    async () => (await levelOf(await cluster.waitForLeader(timeoutMs))) === NEWEST_LEVEL,
    { what: 'the newest level', timeoutMs },
  );
  for (let at = 30; at < 39; at++) await register(at, 'v1');
  await using client = (await sdkOf(from))({ endpoints: cluster.endpoints });
  const web = client.service('web', { zone: 'z0' });
  await web.ready({ min: 40, signal: AbortSignal.timeout(timeoutMs) });
  const zones = Array.from({ length: 10_000 }, () => {
    const picked = web.pick();
    picked.cancel();
    return picked.instance;
  }).flatMap(({ version, zone }) => (version === 'v1' ? zone : []));
  const local = zones.filter((zone) => zone === 'z0').length;
  const summary = `v1 got ${zones.length} of 10000 picks, ${local} of them in the client's zone`;
  // The tolerance is ten standard deviations.
  ok(local === zones.length && Math.abs(zones.length - 9000) < 300, summary);
  return summary;
}
