// Reads one service through a watch, DNS, xDS and the Consul API.
import { encode } from 'dns-packet';
import type { Rollcall } from '../../../../src/client/sdk.ts';
import { splitAddress } from '../../../../src/shared/net/address/address.ts';
import { AdsClient } from '../../../support/ads-client.ts';
import { queryOf, queryOverUdp } from '../../../support/dns-client.ts';
import { listenerAddress } from '../../../support/listener-address.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { ProcessNode } from '../../../support/process-cluster.ts';

export const VIEW_FLAGS = ['--listen-dns', '127.0.0.1:0', '--listen-consul', '127.0.0.1:0'];

/** Resolves with the number of instances that a caller would use. */
type View = () => number | Promise<number>;
export type Views = ReadonlyMap<string, View>;

const TIMEOUT_MS = 60_000;

export function watchView(client: Rollcall, service: string): Views {
  const watched = client.service(service);
  return new Map([['watch', () => watched.instances.length]]);
}

/** The node must have `VIEW_FLAGS`, and no TLS. */
export async function otherViews(
  node: ProcessNode,
  service: string,
  resources: AsyncDisposableStack,
): Promise<Views> {
  const dns = splitAddress(await listenerAddress(node.logFile, 'dns'));
  const consul = await listenerAddress(node.logFile, 'consul');
  const query = encode(queryOf(`${service}.default.svc.cluster.local`, 'A'));
  const ads = resources.use(new AdsClient(node.clientAddress));
  ads.subscribe('eds', [service]);
  let endpoints = 0;
  const readXds: View = async () => {
    while (ads.unread('eds') > 0)
      endpoints = (await ads.accept('eds')).endpoints[service]?.length ?? 0;
    return endpoints;
  };
  const readConsul: View = async () => {
    const response = await fetch(`http://${consul}/v1/health/service/${service}?passing`);
    return ((await response.json()) as unknown[]).length;
  };
  return new Map([
    ['DNS', async () => (await queryOverUdp(dns, [query], 5000)).answers?.length ?? 0],
    ['xDS', readXds],
    ['Consul', readConsul],
  ]);
}

/** Resolves with the time in milliseconds that each view took to show `count` instances. */
export async function untilAllShow(
  views: Views,
  count: number,
): Promise<ReadonlyMap<string, number>> {
  const startMs = performance.now();
  const times = Array.from(views, async ([name, read]) => {
    const what = `${count} instances in the ${name} view`;
    await pollUntil(async () => (await read()) === count, {
      what,
      timeoutMs: TIMEOUT_MS,
      everyMs: 10,
    });
    return [name, Math.round(performance.now() - startMs)] as const;
  });
  return new Map(await Promise.all(times));
}
