// At a wildcard address, a response comes from the address that was queried (RFC 2181, 4.1).
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { encode } from 'dns-packet';
import { describe, expect, test } from 'vitest';
import { interfaceAddresses } from '../../../../src/integrations/dns/local-addresses.ts';
import { type DnsResponse, queryOf, readResponse } from '../../../support/dns-client.ts';
import { startDnsFixture } from './dns-fixture.ts';
import { hasLoopbackRange, NO_LOOPBACK_RANGE } from '../../../support/loopback-range.ts';

/** One attempt from a connected socket, which ignores other sources as dig and glibc do. */
async function query(host: string, port: number, name: string): Promise<DnsResponse> {
  const socket = createSocket('udp4');
  try {
    socket.bind(0, '127.0.0.1');
    await once(socket, 'listening');
    socket.connect(port, host, () => socket.send(encode(queryOf(name, 'A'))));
    const [message] = await once(socket, 'message', { signal: AbortSignal.timeout(10_000) });
    return readResponse(message);
  } finally {
    socket.close();
  }
}

const hasIpv6 = interfaceAddresses().includes('::1');

describe.for(['0.0.0.0', '::'])('listening at %s', (host) => {
  test('responds from every local address', async ({ skip }) => {
    skip(!hasLoopbackRange, NO_LOOPBACK_RANGE);
    skip(host === '::' && !hasIpv6, 'this host has no IPv6');
    await using dns = await startDnsFixture({ host });
    await dns.register('a', { host: '10.0.0.1' });
    // No interface lists the last two, so they are discovered like addresses added at run time.
    const addresses = ['127.0.0.1', '127.0.0.2', '127.8.9.10'];
    for (const address of addresses) {
      const { answers } = await query(address, dns.port, 'payment.default.svc.cluster.local');
      expect(answers).toMatchObject([{ data: '10.0.0.1' }]);
      const server = await query(address, dns.port, 'ns.cluster.local');
      expect(server.answers).toMatchObject([{ data: address }]);
    }
  });
});
