// Installs a renewed node certificate, for `rollcall certs renew`.
import { invalidArgument, RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { checkOperator } from '../auth/cluster-access.ts';
import { principalOf } from '../auth/principal.ts';
import type { InputOf } from '../validation/request-types.ts';

const MAX_CERTIFICATE_BYTES = 16_384;

/** Local state is enough to authorize the call, because only the CA can sign what it accepts. */
export async function renewCertificate(
  context: CallContext,
  { certificate }: InputOf<'RenewCertificateRequest'>,
  caller: Caller,
): Promise<MessageOf<'RenewCertificateResponse'>> {
  checkOperator(principalOf(context, caller));
  const bytes = Buffer.byteLength(certificate);
  if (bytes > MAX_CERTIFICATE_BYTES)
    throw invalidArgument('certificate', `${bytes} bytes`, MAX_CERTIFICATE_BYTES);
  if (context.installRenewal === undefined)
    throw new RegistryError('failedPrecondition', 'this node does not use TLS');
  return { peerExpiresAtMs: await context.installRenewal(certificate) };
}
