// Loads a node's certificates, logs certificate events and warns about plaintext listeners.
import type { NodeConfig } from '../../shared/config/load-config.ts';
import { formatAddress } from '../../shared/net/address/address.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import type { NodeTls } from '../../shared/net/tls/acceptor.ts';
import type { TlsEvents } from '../../shared/net/tls/tls-files.ts';
import { type CertificateValidity, certificateValidity } from '../../shared/net/tls/validity.ts';
import { nodeTlsRules, openTls } from '../../shared/config/open-tls.ts';
import { type Endpoints, exposedEndpoints } from './listeners.ts';

/** Returns undefined if TLS is disabled. Throws ConfigError naming the file. */
export function openNodeTls(config: NodeConfig, log: Logger): NodeTls | undefined {
  if (config.tls === undefined) return undefined;
  return {
    files: openTls(config.tls, tlsEvents(config, log)),
    cluster: config.clusterId,
    optional: config.tlsMode === 'optional',
  };
}

/** Returns the validity of the certificates in use, which are parsed once per reload. */
export function trackValidity(tls: NodeTls | undefined): () => CertificateValidity {
  let validity: CertificateValidity = {};
  tls?.files.subscribe((content) => {
    validity = certificateValidity(content);
  });
  return () => validity;
}

const tlsEvents = (config: NodeConfig, log: Logger): TlsEvents => ({
  ...nodeTlsRules(config),
  onChanged: (until) => log.info({ event: 'tls_files_changed', valid_until: until }),
  onExpiring: (until) =>
    log.warn(
      { event: 'tls_certificate_expiring', valid_until: until },
      'certificate expires soon: renew --tls-cert',
    ),
  onRejected: (reason) =>
    log.warn(
      { event: 'tls_files_refused', detail: reason },
      'the last valid TLS files stay in use',
    ),
});

/**
 * Warns about non-loopback listeners that accept plaintext. The warning is logged at every start,
 * because nothing else reveals the risk.
 */
export function warnOfPlaintextListeners(
  endpoints: Endpoints,
  { tls, tlsMode }: NodeConfig,
  log: Logger,
): void {
  if (tls !== undefined && tlsMode === 'required') return;
  const { peer } = endpoints;
  const exposed = exposedEndpoints(endpoints);
  const forClients = exposed
    .filter((one) => one !== peer)
    .map(({ listen }) => formatAddress(listen));
  const risks = [
    ...(forClients.length === 0
      ? []
      : [`traffic to ${forClients.join(', ')} can be read and modified`]),
    ...(exposed.includes(peer)
      ? [`any host that reaches ${formatAddress(peer.listen)} can impersonate a node`]
      : []),
  ];
  if (risks.length === 0) return;
  const [condition, remedy] =
    tls === undefined
      ? ['without TLS', 'configure certificates (docs/operations/tls.md)']
      : ['while TLS is optional', 'set --tls-mode required once all clients use TLS'];
  log.warn(
    { event: 'open_without_tls' },
    `${condition}, ${risks.join(', and ')}: ${remedy}, or restrict access to trusted hosts`,
  );
}
