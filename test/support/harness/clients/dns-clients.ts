// DNS workload: queries all nodes over UDP and TCP and records the responses.
import { encode } from 'dns-packet';
import { parseAddress } from '../../../../src/shared/config/address.ts';
import { assert, defined } from '../../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import type { LookupRecord } from '../../checkers/history.ts';
import { type DnsResponse, queryOverTcp, queryOverUdp, queryOf } from '../../dns-client.ts';
import { monotonicMs } from '../../monotonic-clock.ts';
import type { ClientContext } from './client-context.ts';
import { runOpenLoop } from './pace.ts';
import { pick } from './pick.ts';
import { TRANSIENTS, DNS_SERVICE } from './targets.ts';

const PAUSE_MS = 50;
/** Per client. Some queries wait on a paused node. */
const MAX_OPEN = 100;
const TIMEOUT_MS = 2000;

type DnsQuery = Pick<LookupRecord, 'service' | 'type' | 'virtual'>;

/** Starts all DNS clients of this process. */
export function startDnsClients(ctx: ClientContext): void {
  const { dnsClients, seed, resolvers = {} } = ctx.settings;
  const servers = Object.entries(resolvers);
  assert(dnsClients === 0 || servers.length > 0, 'DNS clients have a server to query');
  for (let position = 0; position < dnsClients; position++) {
    const random = seededRandom(seed + 160_481_183 * (position + 1));
    const pace = { pauseMs: PAUSE_MS, maxOpen: MAX_OPEN, random };
    ctx.work.start(
      runOpenLoop(ctx.work, pace, () =>
        resolveOnce(ctx, random, pick(random, servers), randomQuery(random)),
      ),
    );
  }
}

function randomQuery(random: Random): DnsQuery {
  const service = random.next() < 0.5 ? DNS_SERVICE : pick(random, TRANSIENTS);
  const type = pick(random, ['A', 'AAAA', 'SRV'] as const);
  const virtual = random.next() < 0.3;
  // Virtual addresses are IPv4.
  return { service, virtual, type: virtual && type === 'AAAA' ? 'A' : type };
}

async function resolveOnce(
  ctx: ClientContext,
  random: Random,
  [node, server]: readonly [string, string],
  query: DnsQuery,
): Promise<void> {
  const address = defined(parseAddress(server), 'a DNS server has an address');
  const { service, type, virtual } = query;
  const name = `${service}${virtual ? '.virtual' : ''}.default.svc.cluster.local`;
  const packet = queryOf(name, type, { id: random.integer(0, 2 ** 16) });
  const overTcp = (): Promise<DnsResponse> => queryOverTcp(address, packet, TIMEOUT_MS);
  const overUdp = (): Promise<DnsResponse> => queryOverUdp(address, [encode(packet)], TIMEOUT_MS);
  let sentAtMs = monotonicMs();
  let response = await orUndefined(random.next() < 0.7 ? overUdp : overTcp);
  // Addresses of SRV targets that do not fit are left out without the TC flag (RFC 2181, 9).
  if (response?.flag_tc === true || recordsOf(response).some((one) => one.includes('.addr.'))) {
    sentAtMs = monotonicMs();
    response = await orUndefined(overTcp);
  }
  const result = { code: response?.rcode ?? '', records: recordsOf(response) };
  const lookup = { ...query, node, sentAtMs, doneAtMs: monotonicMs(), ...result };
  ctx.record({ kind: 'lookup', lookup });
}

/** An unavailable node does not respond, or closes the connection. */
const orUndefined = (call: () => Promise<DnsResponse>): Promise<DnsResponse | undefined> =>
  call().catch(() => undefined);

function recordsOf(response: DnsResponse | undefined): readonly string[] {
  const addresses = new Map<string, string>();
  for (const { name, ...record } of response?.additionals ?? []) {
    if (record.type === 'A' || record.type === 'AAAA') addresses.set(name, record.data);
  }
  return (response?.answers ?? []).flatMap((record) => {
    if (record.type === 'A' || record.type === 'AAAA') return [record.data];
    if (record.type !== 'SRV') return [];
    const { target, port } = record.data;
    return [`${addresses.get(target) ?? target}:${port}`];
  });
}
