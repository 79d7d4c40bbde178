// A certificate that expires after the handshake, on the gRPC, HTTP and peer ports.
import { once } from 'node:events';
import { get } from 'node:https';
import { connect, type TLSSocket } from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import { statusCodeOf } from '../../../../support/http-response.ts';
import { startHttpFixture } from '../../../api/http/http-fixture.ts';
import { Certificates } from '../../../../support/certificates.ts';
import { until } from '../../../../support/poll.ts';
import { startEndpoint } from '../../../core/transport/transport-endpoint.ts';

const MINUTE_MS = 60_000;

/**
 * Moves Date.now to just before the expiry. OpenSSL keeps the real time, so handshakes succeed
 * however slow the host is, as they do for a resumed session.
 */
function setClock(unixMs: number): void {
  vi.useFakeTimers({ toFake: ['Date'], now: unixMs });
  onTestFinished(() => void vi.useRealTimers());
}

function issueShortLived(certificates: Certificates, name: string): number {
  certificates.issue(name, { cluster: 'sample', validMs: 10 * MINUTE_MS });
  return Date.parse(certificates.read(name).validTo);
}

const portOf = (address: string): number => Number(address.split(':').at(-1));

test('open connections close at expiry, and their sessions cannot be resumed', async () => {
  using certificates = new Certificates();
  certificates.issue('n1', { cluster: 'sample' });
  const expiresAtMs = issueShortLived(certificates, 'n2');
  const tls = certificates.node('n1', { cluster: 'sample' });
  await using http = await startHttpFixture({ tls });
  await using peer = await startEndpoint('n1', { tls });
  const { ca, keyPair } = certificates.files('n2').content;
  const dial = (port: number, session?: Buffer): TLSSocket =>
    connect({ host: '127.0.0.1', port, ca, ...keyPair, session })
      .on('error', () => undefined)
      .resume();
  const logs = [http.logged, http.env.logged, peer.log];
  const rejections = (): number[] =>
    logs.map((log) => Number(JSON.stringify(log).includes('its certificate has expired')));

  setClock(expiresAtMs - 50);
  const ports = [http.port, portOf(http.env.address), portOf(peer.transport.address)];
  const sockets = ports.map((port) => dial(port));
  const sessions = await Promise.all(
    sockets.map(async (socket) => (await once(socket, 'session'))[0]),
  );
  const status = (): Promise<unknown> => {
    const options = { host: '127.0.0.1', port: http.port, path: '/healthz', ca, ...keyPair };
    const createConnection = (): TLSSocket => dial(http.port, sessions[0]);
    return statusCodeOf(get({ ...options, createConnection })).catch(() => 'rejected');
  };
  expect(await status()).toBe(200);
  expect(rejections()).toEqual([0, 0, 0]);

  vi.setSystemTime(expiresAtMs);
  await until('the connections to close', () => sockets.every(({ destroyed }) => destroyed));
  expect(rejections()).toEqual([1, 1, 1]);
  expect(await status()).toBe('rejected');
  for (const [at, port] of ports.entries()) {
    const resumed = dial(port, sessions[at]);
    await once(resumed, 'secureConnect');
    expect(resumed.isSessionReused()).toBe(true);
    await new Promise((resolve) => void resumed.once('close', resolve));
    expect(resumed.bytesRead).toBe(0);
  }
});

test('a node closes its own link to a peer whose certificate expires', async () => {
  using certificates = new Certificates();
  certificates.issue('n1', { cluster: 'sample' });
  const expiresAtMs = issueShortLived(certificates, 'n2');
  await using n1 = await startEndpoint('n1', {
    tls: certificates.node('n1', { cluster: 'sample' }),
  });
  await using n2 = await startEndpoint('n2', {
    tls: certificates.node('n2', { cluster: 'sample' }),
  });
  setClock(expiresAtMs - 50);
  await n1.connect('n2', n2.transport.address);
  vi.setSystemTime(expiresAtMs);
  await until('the link to close', () => n1.count('broken n2') === 1);
});
