// Provides Cluster.RenewCertificate: checks a renewal, stores it and loads it.
import type { X509Certificate } from 'node:crypto';
import type { NodeConfig } from '../../shared/config/load-config.ts';
import { type Address, isWildcard } from '../../shared/net/address/address.ts';
import { errorCode, messageOf } from '../../shared/lib/errors.ts';
import { certificatesIn, isInlinePem } from '../../shared/text/pem.ts';
import { cleanPath } from '../../shared/text/unquote.ts';
import { invalidArgument, RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { connectSecurely } from '../../shared/net/tls/dial.ts';
import {
  expiryOf,
  leafOf,
  renewalProblem,
  servedCertificate,
  storeRenewal,
} from '../../shared/net/tls/renewal.ts';
import type { TlsFiles } from '../../shared/net/tls/tls-files.ts';
import { nodeIdentity } from '../../shared/config/open-tls.ts';

const HANDSHAKE_MS = 5000;

/** Calls run one at a time, so that an earlier expiry never overwrites a later one. */
export function renewalInstaller(
  config: NodeConfig,
  files: TlsFiles,
  peer: Address,
): (pem: string) => Promise<number> {
  let previous: Promise<unknown> = Promise.resolve();
  return async (pem) => {
    const next = parse(pem);
    const installed = previous.then(() =>
      install(next, config.tls?.keyPair?.cert.from ?? '', files),
    );
    previous = installed.catch(() => undefined);
    await installed;
    return peerExpiry(config, files, peer);
  };
}

function parse(pem: string): X509Certificate {
  try {
    return leafOf(pem);
  } catch (error) {
    throw invalidArgument('certificate', messageOf(error));
  }
}

const failure = (message: string): RegistryError =>
  new RegistryError('failedPrecondition', message);

async function install(next: X509Certificate, path: string, files: TlsFiles): Promise<void> {
  await files.reload();
  const { ca, keyPair } = files.content;
  const chain = keyPair?.cert ?? '';
  const current = leafOf(chain);
  const problem = renewalProblem(next, current, certificatesIn(chain + ca), Date.now());
  if (problem !== undefined) throw invalidArgument('certificate', problem);
  if (expiryOf(next) <= expiryOf(current)) return;
  if (isInlinePem(path)) throw failure('tls_cert is not a file: change the setting and restart');
  await storeRenewal(cleanPath(path), next).catch((error: unknown) => {
    const isReadOnly = ['EROFS', 'EACCES', 'EPERM', 'EBUSY'].includes(errorCode(error));
    throw failure(
      isReadOnly
        ? `${path} is read-only for the node (${errorCode(error)}): let it write to that directory`
        : `the node could not store ${path}: ${messageOf(error)}`,
    );
  });
  await files.reload();
}

async function peerExpiry(config: NodeConfig, files: TlsFiles, peer: Address): Promise<number> {
  const { cluster, name, host } = nodeIdentity(config);
  const loopback = peer.host.includes(':') ? '::1' : '127.0.0.1';
  const self = { files, expected: { cluster, name, kind: 'node' } } as const;
  const socket = connectSecurely(
    self,
    isWildcard(peer.host) ? loopback : peer.host,
    peer.port,
    host,
  );
  return servedCertificate(socket, HANDSHAKE_MS).then(expiryOf, (error: unknown) => {
    const problem = `the node has the certificate, but could not check its peer port: ${messageOf(error)}`;
    throw new RegistryError('outcomeUnknown', problem);
  });
}
