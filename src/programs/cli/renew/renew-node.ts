// Brings one node to the certificate in the CA's directory, and verifies that it is served.
import type { X509Certificate } from 'node:crypto';
import { ClientError, type RegistryClient } from '../../../client/index.ts';
import { splitAddress } from '../../../shared/net/address/address.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { connectSecurely } from '../../../shared/net/tls/dial.ts';
import { explainTlsError } from '../../../shared/net/tls/failure.ts';
import { expiryOf, servedCertificate } from '../../../shared/net/tls/renewal.ts';
import { subjectOf } from '../../../shared/net/tls/subject.ts';
import type { TlsFiles } from '../../../shared/net/tls/tls-files.ts';
import { certificatePaths } from '../certificate-files.ts';
import type { CliContext } from '../context.ts';
import { type RenewalPolicy, renewNodeFile } from './issued-certificates.ts';
import { installOverSsh } from './ssh-install.ts';

export interface Renewal extends RenewalPolicy {
  readonly context: CliContext;
  readonly client: RegistryClient;
  readonly files: TlsFiles;
  /** Undefined if SSH is not to be used. */
  readonly sshUser: string | undefined;
}

export interface Target {
  readonly id: string;
  readonly endpoint: string;
}

export interface Outcome {
  readonly isRenewed: boolean;
  readonly expiresAtMs: number;
  /** The ports that were seen to serve the certificate. */
  readonly ports: readonly ('client' | 'peer')[];
}

const POLL_MS = 250;

export async function renewNode(target: Target, renewal: Renewal): Promise<Outcome> {
  const { context, issuer, directory, sshUser: user } = renewal;
  const { id, endpoint } = target;
  const wanted = await renewNodeFile(id, renewal, context);
  try {
    if ((await clientPortExpiry(target, wanted, renewal)) >= expiryOf(wanted))
      return { ...(await verify(target, wanted, renewal)), isRenewed: false };
    await renewal.client.renewCertificate(endpoint, wanted.toString());
  } catch (cause) {
    const reason = messageOf(cause);
    const status = cause instanceof ClientError ? cause.status : '';
    if (status === 'UNAUTHENTICATED' || status === 'PERMISSION_DENIED') throw cause;
    const path = certificatePaths(directory, id).certificate;
    if (status === 'INVALID_ARGUMENT') throw new Error(`it rejected ${path}: ${reason}`, { cause });
    if (user === undefined)
      throw new Error(
        `${reason}. Repeat once the node runs. If its certificate has expired or it cannot install one, use --ssh, or copy ${path}`,
        {
          cause,
        },
      );
    const { host } = splitAddress(endpoint);
    const isRenewed = await installOverSsh({ id, host, user }, wanted, issuer.certificate, context);
    return { ...(await verifySoon(target, wanted, renewal)), isRenewed };
  }
  return { ...(await verifySoon(target, wanted, renewal)), isRenewed: true };
}

type Served = Omit<Outcome, 'isRenewed'>;

/** Allows for a node that is still starting, or has yet to reload its files. */
async function verifySoon(
  target: Target,
  wanted: X509Certificate,
  renewal: Renewal,
): Promise<Served> {
  const { runtime, timeoutMs } = renewal.client;
  const deadlineMs = runtime.now() + timeoutMs;
  for (;;) {
    try {
      return await verify(target, wanted, renewal);
    } catch (cause) {
      if (runtime.now() >= deadlineMs)
        throw new Error(`the certificate is installed, but not verified: ${messageOf(cause)}`, {
          cause,
        });
    }
    await runtime.sleep(POLL_MS);
  }
}

/** A later expiry is as good, because another run may have overtaken this one. */
async function verify(target: Target, wanted: X509Certificate, renewal: Renewal): Promise<Served> {
  const check = (port: string, servedMs: number): void => {
    if (servedMs < expiryOf(wanted))
      throw new Error(`its ${port} port serves the old one: look for tls_files_refused in its log`);
  };
  const expiresAtMs = await clientPortExpiry(target, wanted, renewal);
  check('client', expiresAtMs);
  check('peer', await renewal.client.renewCertificate(target.endpoint, wanted.toString()));
  return { expiresAtMs, ports: ['client', 'peer'] };
}

function clientPortExpiry(
  { id, endpoint }: Target,
  wanted: X509Certificate,
  { files, client }: Renewal,
): Promise<number> {
  const { host, port } = splitAddress(endpoint);
  const expected = { cluster: subjectOf(wanted)?.cluster ?? '', kind: 'node', name: id } as const;
  const socket = connectSecurely({ files, expected }, host, port);
  return servedCertificate(socket, client.timeoutMs).then(expiryOf, (cause: unknown) => {
    throw new Error(explainTlsError(messageOf(cause), endpoint) ?? messageOf(cause), { cause });
  });
}
