// Certificate rejections on each port of a node. The side that detects the problem reports the
// reason; the other side does not learn it.
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect as connectPlain } from 'node:net';
import { connect, type ConnectionOptions } from 'node:tls';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { NodeTls } from '../../../../../src/shared/net/tls/acceptor.ts';
import { type HttpFixture, startHttpFixture } from '../../../api/http/http-fixture.ts';
import { Certificates, type CertificateOptions } from '../../../../support/certificates.ts';
import { pollUntil } from '../../../../support/poll.ts';
import { callGrpc, getHttps } from '../../../../support/secure-calls.ts';
import {
  startEndpoint,
  type TransportEndpoint,
} from '../../../core/transport/transport-endpoint.ts';

const PORTS = ['client', 'http', 'peer'] as const;
type Port = (typeof PORTS)[number];

/**
 * With TLS 1.3 the client finishes the handshake before its certificate is verified, so the tests
 * check what happens next.
 */
interface Attempt {
  /** How the client certificate differs from a valid one, which is the default. */
  readonly caller?: CertificateOptions | 'from another CA' | 'none';
  /** Plaintext to send instead of a TLS handshake. */
  readonly plaintext?: Buffer;
  readonly options?: ConnectionOptions;
  readonly ports?: readonly Port[];
  readonly reason: RegExp;
}

const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const HOUR_MS = 3_600_000;

/** Clients that the node rejects. */
const badClients: Readonly<Record<string, Attempt>> = {
  'no certificate': { caller: 'none', reason: /^it presented no certificate$/ },
  'another CA': {
    caller: 'from another CA',
    reason: /^its certificate was issued by another CA, or an intermediate certificate is missing$/,
  },
  'self-signed': {
    caller: { selfSigned: true },
    reason: /^its certificate is self-signed/,
  },
  expired: { caller: { validMs: -1000 }, reason: /^its certificate has expired$/ },
  'not valid yet': {
    caller: { fromMs: HOUR_MS / 2 },
    reason: /^its certificate is not valid yet/,
  },
  'another cluster': {
    caller: { cluster: 'prod' },
    reason: /^its certificate is for node caller in cluster prod, not cluster rollcall$/,
  },
  'for servers only': {
    caller: { purposes: [SERVER_AUTH] },
    reason: /^its certificate lacks the extended key usage clientAuth/,
  },
  'a client': {
    caller: { kind: 'client', name: 'me' },
    ports: ['peer'],
    reason: /^its certificate is for client me, not for a node$/,
  },
  'an invalid node name': {
    caller: { name: 'N1' },
    ports: ['peer'],
    reason:
      /^its certificate does not contain a lower-case SPIFFE ID of the form spiffe:\/\/rollcall\/node\/NAME$/,
  },
  'TLS 1.1 or older': {
    options: { minVersion: 'TLSv1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT@SECLEVEL=0' },
    reason: /^the TLS handshake failed: unsupported protocol$/,
  },
  'plain text': {
    plaintext: Buffer.from('GET / HTTP/1.1\r\n\r\n'),
    reason: /^it does not use TLS$/,
  },
  'a malformed ClientHello': {
    plaintext: Buffer.from('16030100050100000100ffffff', 'hex'),
    reason: /^the TLS handshake failed: length too short$/,
  },
};

let ours: Certificates;
let others: Certificates;
beforeAll(() => {
  ours = new Certificates();
  others = new Certificates();
  for (const certs of [ours, others]) for (const name of ['n1', 'n2']) certs.issue(name);
});
afterAll(() => {
  ours[Symbol.dispose]();
  others[Symbol.dispose]();
});

interface Open extends AsyncDisposable {
  readonly port: Readonly<Record<Port, number>>;
  readonly log: Readonly<Record<Port, readonly Record<string, unknown>[]>>;
}

const portOf = (address: string): number => Number(address.split(':').at(-1));

async function openAll(tls: NodeTls | undefined): Promise<Open> {
  const api: HttpFixture = await startHttpFixture(tls && { tls });
  const peer: TransportEndpoint = await startEndpoint('n1', tls && { tls });
  return {
    port: {
      client: portOf(api.env.address),
      http: api.port,
      peer: portOf(peer.transport.address),
    },
    log: { client: api.env.logged, http: api.logged, peer: peer.log },
    [Symbol.asyncDispose]: async () => {
      await peer[Symbol.asyncDispose]();
      await api[Symbol.asyncDispose]();
    },
  };
}

/** Returns all application data received until the server closes the connection. */
function exchange(
  kind: Port,
  port: number,
  { caller = {}, plaintext, options }: Attempt,
): Promise<string> {
  const reply: Buffer[] = [];
  return new Promise((resolve) => {
    const certs = caller === 'from another CA' ? others : ours;
    certs.issue('caller', typeof caller === 'string' ? {} : caller);
    const read = (name: string): Buffer => readFileSync(certs.path(name));
    const own = caller === 'none' ? {} : { cert: read('caller.crt'), key: read('caller.key') };
    const ca = readFileSync(ours.path('ca.crt'));
    const socket =
      plaintext === undefined
        ? connect({
            port,
            host: '127.0.0.1',
            ALPNProtocols: [kind === 'http' ? 'http/1.1' : 'h2'],
            ...own,
            ...options,
            ca,
          })
        : connectPlain(port, '127.0.0.1', () => socket.write(plaintext));
    socket.on('data', (data: Buffer) => reply.push(data));
    socket.on('error', () => undefined);
    socket.on('close', () => resolve(Buffer.concat(reply).toString('latin1')));
  });
}

describe('a node with TLS rejects, and only logs the reason for,', () => {
  let node: Open;
  beforeAll(async () => {
    node = await openAll(ours.node('n1'));
  });
  afterAll(() => node[Symbol.asyncDispose]());

  const cases = Object.entries(badClients).flatMap(([label, attempt]) =>
    (attempt.ports ?? PORTS).map((port) => [label, port, attempt] as const),
  );
  test.for(cases)('%s on the %s port', async ([, port, attempt]) => {
    const rejections = () => node.log[port].filter(({ msg }) => msg === 'refused a caller');
    const before = rejections().length;
    const reply = await exchange(port, node.port[port], attempt);
    const reasons = (): unknown[] =>
      rejections()
        .slice(before)
        .map(({ reason }) => reason);
    await pollUntil(() => reasons().length > 0, { what: 'a log line', timeoutMs: 5000 });
    expect(reasons()).toEqual([expect.stringMatching(attempt.reason)]);
    // A plaintext client learns only that the port uses TLS.
    if (attempt.plaintext === undefined) expect(reply).toBe('');
    else expect(reply).not.toMatch(attempt.reason);
  });
});

/**
 * Node certificates that the client rejects. On the HTTP port, curl, browsers and Node use their
 * own messages.
 */
const badNodes: Readonly<
  Record<string, { readonly node: () => NodeTls | undefined; readonly reason: RegExp }>
> = {
  'another CA': {
    node: () => others.node('n1'),
    reason: /was not issued by the configured CA|self-signed certificate in certificate chain/,
  },
  'other hosts': {
    node: () => issued({ hosts: ['n1.example'] }),
    reason: /is not valid for this host name|IP: 127\.0\.0\.1 is not in the cert's list/,
  },
  'a period in the past': {
    node: () => issued({ validMs: 2500 }),
    reason: /certificate(?: of \S+)? has expired/,
  },
  'no TLS at all': {
    node: () => undefined,
    reason: /does not use TLS|wrong version number/,
  },
};

function issued(spec: CertificateOptions): NodeTls {
  ours.issue('flawed', { name: 'n1', ...spec });
  return ours.node('flawed');
}

const connectTo: Readonly<Record<Port, (port: number) => Promise<string>>> = {
  client: (port) => callGrpc(ours.files('n2'), `127.0.0.1:${port}`),
  http: (port) => getHttps(ours.files('n2'), port),
  peer: async (port) => {
    await using n2 = await startEndpoint('n2', { tls: ours.node('n2') });
    n2.dial({ n1: `127.0.0.1:${port}` });
    const line = () => n2.log.find(({ msg }) => msg === 'cannot reach peer');
    await pollUntil(() => line() !== undefined, { what: 'a log line', timeoutMs: 5000 });
    return String(line()?.['details']);
  },
};

describe('a client with TLS rejects, with the reason, a node', () => {
  test.for(Object.entries(badNodes))('certified for %s', async ([, { node, reason }]) => {
    const tls = node();
    const until =
      tls?.files.content.keyPair && new X509Certificate(tls.files.content.keyPair.cert).validTo;
    await using open = await openAll(tls);
    if (reason.source.includes('expired')) {
      const hasExpired = (): boolean => Date.now() > Date.parse(until ?? '');
      await pollUntil(hasExpired, { what: 'the certificate to expire', timeoutMs: 5000 });
    }
    for (const port of PORTS) expect(await connectTo[port](open.port[port]), port).toMatch(reason);
  });
});
