// Mutual TLS between peers: on both ends, the certificate determines the identity, not the hello.
import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { secureChannel } from '../../../../src/shared/net/tls/grpc-credentials.ts';
import { openExchange } from './exchange.ts';
import { encodeBulkHello, encodeFrames, encodeHello } from '../../../../src/core/transport/wire.ts';
import { Certificates } from '../../../support/certificates.ts';
import { sampleHello } from '../../../support/peer-frames.ts';
import { numbered, startEndpoint, type TransportEndpoint, until } from './transport-endpoint.ts';

const cluster = 'sample';
let certs: Certificates;
beforeAll(() => {
  certs = new Certificates();
  for (const name of ['n1', 'n2', 'n3']) certs.issue(name, { cluster });
});
afterAll(() => certs[Symbol.dispose]());

const start = (id: string, file = id): Promise<TransportEndpoint> =>
  startEndpoint(id, { tls: certs.node(file, { cluster }) });

/** A scripted client that uses the certificate in `file`. */
function dialAs(file: string, address: string) {
  const { credentials, options } = secureChannel(certs.files(file), address);
  return openExchange(address, credentials, options);
}

describe('a peer with a certificate', () => {
  test('is admitted and sends on both streams while its files are renewed', async () => {
    await using n1 = await start('n1');
    await using n2 = await start('n2');
    await n1.connect('n2', n2.transport.address);
    n1.transport.send(nodeId('n2'), [numbered(1)], 'bulk');
    n1.transport.send(nodeId('n2'), [numbered(2)], 'urgent');
    await until('both frames', () => n2.received.length === 2);
    certs.issue('n2', { cluster });
    certs.issue('n1', { cluster });
    await n2.connect('n1', n1.transport.address);
    expect([...n1.log, ...n2.log]).toEqual([]);
  });

  test('is rejected without explanation if the certificate belongs to another node', async () => {
    await using n2 = await start('n2');
    using rogue = dialAs('n3', n2.transport.address);
    rogue.call.write(encodeHello(sampleHello('n1', 'n2'), 7));
    rogue.call.write(Buffer.concat([...encodeFrames([numbered(1)], 1000)]));
    await until('the end', () => rogue.ended.length === 1);
    expect(rogue.ended).toEqual([{ code: status.UNAUTHENTICATED, details: '' }]);
    expect(rogue.received).toEqual([]);
    expect(n2.received).toEqual([]);
    const rejection = n2.log.find(({ msg }) => msg === 'rejected a peer');
    expect(rejection).toMatchObject({
      peer: 'n1',
      message: 'its certificate is for node n3, not for n1',
    });
  });

  test('cannot add a stream to the link of another node', async () => {
    await using n2 = await start('n2');
    using n1 = dialAs('n1', n2.transport.address);
    n1.call.write(encodeHello(sampleHello('n1', 'n2'), 7));
    await until('the hello', () => n1.received.length === 1);
    using n3 = dialAs('n3', n2.transport.address);
    n3.call.write(encodeBulkHello({ nodeId: nodeId('n1'), link: 7 }));
    n3.call.write(Buffer.concat([...encodeFrames([numbered(1)], 1000)]));
    await until('the end', () => n3.ended.length === 1);
    expect(n3.ended[0]?.code).toBe(status.UNAUTHENTICATED);
    expect(n2.received).toEqual([]);
    expect(n1.ended).toEqual([]);
  });

  test('sends nothing to a server that impersonates another node', async () => {
    await using n1 = await start('n1');
    await using impostor = await start('n2', 'n3');
    n1.dial({ n2: impostor.transport.address });
    await until('two tries', () => n1.count('gone n2') >= 2);
    expect(new Set(n1.events)).toEqual(new Set(['gone n2']));
    expect(n1.log.find(({ msg }) => msg === 'cannot reach peer')?.['details']).toContain(
      'is for node n3, not for n2',
    );
  });
});

describe('during a migration to TLS', () => {
  const modes = {
    plain: () => ({}),
    optional: (id: string) => ({ tls: certs.node(id, { cluster, optional: true }) }),
    required: (id: string) => ({ tls: certs.node(id, { cluster }) }),
  } as const;
  type Mode = keyof typeof modes;

  test.for<[Mode, Mode, string]>([
    ['plain', 'optional', 'plain'],
    ['optional', 'plain', 'plain'],
    ['optional', 'optional', 'TLS'],
    ['optional', 'required', 'TLS'],
    ['required', 'optional', 'TLS'],
  ])('a node with TLS %s reaches one with TLS %s', async ([dialler, listener, expected]) => {
    await using n1 = await startEndpoint('n1', modes[dialler]('n1'));
    await using n2 = await startEndpoint('n2', modes[listener]('n2'));
    await n1.connect('n2', n2.transport.address);
    n1.transport.send(nodeId('n2'), [numbered(1)], 'bulk');
    await until('a frame', () => n2.received.length === 1);
    expect(n1.events).toEqual(['connected n2']);
    const isPlain = [...n1.log, ...n2.log].some(({ msg }) => msg.includes('without TLS'));
    expect(isPlain ? 'plain' : 'TLS').toBe(expected);
  });

  test('a node that requires TLS is unreachable for a node without TLS', async () => {
    await using n1 = await startEndpoint('n1');
    await using n2 = await startEndpoint('n2', modes.required('n2'));
    n1.dial({ n2: n2.transport.address });
    await until('two tries', () => n1.count('gone n2') >= 2);
    expect(n1.log[0]?.['details']).toContain(' speaks TLS: connect with');
    n2.dial({ n1: n1.transport.address });
    await until('two tries', () => n2.count('gone n1') >= 2);
    const line = n2.log.find(({ msg }) => msg === 'cannot reach peer');
    expect(line?.['details']).toContain(
      'does not use TLS: until it has certificates, this node needs --tls-mode optional',
    );
  });

  test('a rejected certificate is logged and does not break the link', async () => {
    using others = new Certificates();
    others.issue('n1', { cluster });
    await using n1 = await startEndpoint('n1', {
      tls: others.node('n1', { cluster, optional: true }),
    });
    await using n2 = await startEndpoint('n2', modes.optional('n2'));
    await n1.connect('n2', n2.transport.address);
    expect(n1.log).toEqual([
      expect.objectContaining({
        msg: 'dialed a peer without TLS',
        reason: expect.stringContaining('was not issued by the configured CA'),
      }),
    ]);
  });

  test('a dead peer does not trigger a fallback to plaintext', async () => {
    await using n1 = await startEndpoint('n1', modes.optional('n1'));
    n1.dial({ n2: '127.0.0.1:1' });
    await until('two tries', () => n1.count('gone n2') >= 2);
    expect(n1.log.map(({ msg }) => msg)).toEqual(['cannot reach peer']);
  });
});
