// Reports the expiry of this node's TLS certificates, in the problems of Status and in metrics.
import { utcMinute, warnAtMs } from '../../../shared/model/access/grant-expiry.ts';
import type { CertificateExpiry } from '../../ports/node-metrics.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock' | 'options'>;

const MESSAGES = {
  node: ['the TLS certificate of this node', 'renew it with rollcall certs renew'],
  ca: [
    "the CA certificate that this node's certificate depends on",
    'rotate the CA (docs/operations/tls.md)',
  ],
} as const;

/** Empty without TLS. */
export function certificateExpiries({ clock, options }: Context): readonly CertificateExpiry[] {
  const validities = options.certificates?.() ?? {};
  return (['node', 'ca'] as const).flatMap((certificate) => {
    const validity = validities[certificate];
    if (validity === undefined) return [];
    const isDue = clock.unixNow() >= warnAtMs(validity);
    return { certificate, expiresAtMs: validity.expiresAtMs, isDue };
  });
}

export function certificateProblems(node: Context): readonly string[] {
  const due = certificateExpiries(node).filter(({ isDue }) => isDue);
  return due.map(({ certificate, expiresAtMs }) => {
    const [subject, remedy] = MESSAGES[certificate];
    const verb = expiresAtMs > node.clock.unixNow() ? 'expires' : 'expired';
    return `${subject} ${verb} at ${utcMinute(expiresAtMs)} UTC: ${remedy}`;
  });
}
