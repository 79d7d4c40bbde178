// Loads the TLS files for a command's client or node.
import { messageOf } from '../lib/errors.ts';
import { ConfigError } from './config-error.ts';
import { type TlsEvents, TlsFiles, type TlsPaths } from '../net/tls/tls-files.ts';
import { nodeCertProblem, type NodeIdentity } from '../net/tls/node-certificate.ts';
import { parseAddress } from './address.ts';
import type { NodeConfig } from './load-config.ts';

/** Throws ConfigError naming the file. */
export function openTls(paths: TlsPaths, events?: TlsEvents): TlsFiles {
  try {
    return new TlsFiles(paths, events);
  } catch (error) {
    throw new ConfigError(messageOf(error));
  }
}

export const nodeIdentity = (config: NodeConfig): NodeIdentity => ({
  cluster: config.clusterId,
  name: config.nodeId,
  host: parseAddress(config.advertisePeer ?? '')?.host ?? config.listenPeer.host,
});

/** What a node requires of its files. */
export const nodeTlsRules = (config: NodeConfig): TlsEvents => ({
  verify: (content) => nodeCertProblem(content, nodeIdentity(config)),
  remedy: "run rollcall certs renew --ssh on the operator's machine",
});
