// Lookups against a UDP server that responds like Docker's embedded one, with various upstreams.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type Answer, decode, encode } from 'dns-packet';
import { expect, onTestFinished, test } from 'vitest';
import { createEngineDns } from '../../../../src/core/probes/engine-dns.ts';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';

const ADDRESS = '127.0.0.5';
const [NOERROR, SERVFAIL, NXDOMAIN, REFUSED] = [0, 2, 3, 5];

/** A record's data, a response code, or no response. */
type Reply = string | number | undefined;

async function startServer(replies: Readonly<Record<string, Reply>>): Promise<string> {
  const socket = createSocket('udp4', (message, { port, address }) => {
    const { id, questions = [] } = decode(message);
    const data = replies[questions[0]?.type ?? ''];
    if (data === undefined) return;
    const content =
      typeof data === 'number'
        ? { flags: data }
        : { answers: [{ ...questions[0], data } as Answer] };
    socket.send(encode({ type: 'response', id, questions, ...content }), port, address);
  });
  onTestFinished(() => void socket.close());
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${socket.address().port}`;
}

test.for<[string, Reply, Reply, string, string?]>([
  ['the same address', ADDRESS, 'n1.net', 'resolves'],
  ['another address', '127.0.0.6', 'n1.net', 'absent'],
  ['NXDOMAIN', NXDOMAIN, 'n1.net', 'absent'],
  ['no data', NOERROR, 'n1.net', 'absent'],
  ['SERVFAIL', SERVFAIL, 'n1.net', 'absent'],
  ['REFUSED', REFUSED, 'n1.net', 'absent'],
  ['an upstream that drops queries', undefined, 'n1.net', 'absent'],
  ['a frozen engine', undefined, undefined, 'unavailable'],
  ['an engine that knows no container yet', NXDOMAIN, NXDOMAIN, 'unavailable'],
  ['an address in no local subnet', NXDOMAIN, 'n1.net', 'foreign', '203.0.113.9'],
])('%s', async ([, A, PTR, expected, address = ADDRESS]) => {
  const lookUp = createEngineDns(systemClock, await startServer({ A, PTR }));
  // A busy host can delay a response beyond the timeout.
  await expect.poll(() => lookUp('0123456789ab', address), { timeout: 20_000 }).toBe(expected);
});
