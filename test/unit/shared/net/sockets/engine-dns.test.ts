// Lookups against a UDP server that responds like Docker's embedded one, with various upstreams.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type Answer, decode, encode } from 'dns-packet';
import { expect, onTestFinished, test } from 'vitest';
import { createEngineDns } from '../../../../../src/shared/net/sockets/engine-dns.ts';

const ADDRESS = '127.0.0.5';
const [NOERROR, SERVFAIL, NXDOMAIN, REFUSED] = [0, 2, 3, 5];

/** A record's data, a response code, or no response. */
type Reply = string | number | undefined;
type Zone = Readonly<Record<string, string>>;

async function startServer(zone: Zone, upstream: Reply): Promise<string> {
  const socket = createSocket('udp4', (message, { port, address }) => {
    const { id, questions = [] } = decode(message);
    const data = zone[questions[0]?.name ?? ''] ?? upstream;
    if (data === undefined) return;
    const content =
      typeof data === 'number'
        ? { flags: data }
        : { answers: [{ ...questions[0], ttl: 600, data } as Answer] };
    socket.send(encode({ type: 'response', id, questions, ...content }), port, address);
  });
  onTestFinished(() => void socket.close());
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${socket.address().port}`;
}

const ID = '0123456789ab';
const OWN = { '1.0.0.127.in-addr.arpa': 'n1.v2.shop_net' };
const IN_USE = { ...OWN, '5.0.0.127.in-addr.arpa': 'web.v2.shop_net' };

test.for<[string, Zone, Reply, string, string?]>([
  ['the same address', { [ID]: ADDRESS }, NXDOMAIN, 'resolves'],
  [
    'two shared networks',
    { ...IN_USE, [ID]: '10.0.0.5', [`${ID}.shop_net`]: ADDRESS },
    NXDOMAIN,
    'resolves',
  ],
  ['another container', IN_USE, NXDOMAIN, 'reassigned'],
  ['another address', { ...OWN, [ID]: '127.0.0.6' }, NXDOMAIN, 'absent'],
  ["an upstream's name", { ...OWN, '5.0.0.127.in-addr.arpa': 'a.example' }, NXDOMAIN, 'absent'],
  ['no data', OWN, NOERROR, 'absent'],
  ['SERVFAIL', OWN, SERVFAIL, 'absent'],
  ['REFUSED', OWN, REFUSED, 'absent'],
  ['an upstream that drops queries', OWN, undefined, 'absent'],
  ['a frozen engine', {}, undefined, 'unavailable'],
  ['an engine that knows no container yet', {}, NXDOMAIN, 'unavailable'],
  ['an address in no local subnet', OWN, NXDOMAIN, 'foreign', '203.0.113.9'],
])('%s', async ([, zone, upstream, expected, address = ADDRESS]) => {
  const lookUp = createEngineDns(await startServer(zone, upstream));
  // A busy host can delay a response beyond the timeout.
  await expect.poll(() => lookUp(ID, address), { timeout: 20_000 }).toBe(expected);
});

test.for([1, 20])('no answer is cached, with %i overlapping clients', async (clients) => {
  const zone: Record<string, string> = { ...IN_USE, [ID]: ADDRESS };
  const lookUp = createEngineDns(await startServer(zone, NXDOMAIN));
  const becomes = (expected: string) =>
    Promise.all(
      Array.from({ length: clients }, () =>
        expect.poll(() => lookUp(ID, ADDRESS), { timeout: 4000, interval: 1 }).toBe(expected),
      ),
    );
  await becomes('resolves');
  delete zone[ID];
  await becomes('reassigned');
  delete zone['5.0.0.127.in-addr.arpa'];
  await becomes('absent');
});
