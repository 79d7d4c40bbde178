// Adapts TlsFiles to a grpc-js certificate provider, so that new connections use the current files.
import { isIP } from 'node:net';
import { type ChannelCredentials, type ChannelOptions, experimental } from '@grpc/grpc-js';
import { anchorsOf } from './trust.ts';
import { type ExpectedSubject, identityCheck } from './dial.ts';
import type { TlsContent, TlsFiles } from './tls-files.ts';

type Provider = Parameters<typeof experimental.createCertificateProviderServerCredentials>[0];
type Identity = Parameters<Parameters<Provider['addIdentityCertificateListener']>[0]>[0];
type CaUpdate = Parameters<Parameters<Provider['addCaCertificateListener']>[0]>[0];

export interface SecureChannel {
  readonly credentials: ChannelCredentials;
  readonly options: ChannelOptions;
}

/** Credentials and options for channels to one host:port. */
export function secureChannel(
  files: TlsFiles,
  address: string,
  expected?: ExpectedSubject,
): SecureChannel {
  const host = address.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  const provider = providerOf(files);
  const keyPair = files.content.keyPair === undefined ? null : provider;
  const verify = { checkServerIdentity: identityCheck(host, expected) };
  return {
    credentials: experimental.createCertificateProviderChannelCredentials(
      provider,
      keyPair,
      verify,
    ),
    // SNI does not allow IP addresses, so send a placeholder name. The certificate is still
    // verified against the address.
    options: isIP(host) === 0 ? {} : { 'grpc.ssl_target_name_override': 'address.invalid' },
  };
}

function providerOf(files: TlsFiles): Provider {
  const unsubscribes = new Map<unknown, () => void>();
  const add = (listener: unknown, notify: (content: TlsContent) => void): void => {
    // grpc-js misses updates that arrive while it is still adding the listener, so the initial
    // content is delivered on the next tick.
    let isAdded = false;
    const unsubscribe = files.subscribe((content) => {
      if (isAdded) notify(content);
    });
    isAdded = true;
    process.nextTick(() => {
      if (unsubscribes.has(listener)) notify(files.content);
    });
    unsubscribes.set(listener, unsubscribe);
  };
  const remove = (listener: unknown): void => {
    unsubscribes.get(listener)?.();
    unsubscribes.delete(listener);
  };
  return {
    addCaCertificateListener: (listener) => add(listener, ({ ca }) => listener(caUpdate(ca))),
    removeCaCertificateListener: remove,
    addIdentityCertificateListener: (listener) =>
      add(listener, ({ keyPair }) => listener(identity(keyPair))),
    removeIdentityCertificateListener: remove,
  };
}

const caUpdate = (ca: string): CaUpdate => ({ caCertificate: Buffer.from(anchorsOf(ca)) });

const identity = (keyPair: TlsContent['keyPair']): Identity =>
  keyPair === undefined
    ? null
    : { certificate: Buffer.from(keyPair.cert), privateKey: Buffer.from(keyPair.key) };
