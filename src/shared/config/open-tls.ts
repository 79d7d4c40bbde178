// Loads the TLS files for a command's client or node.
import { errorCode, messageOf } from '../lib/errors.ts';
import { ConfigError } from './config-error.ts';
import { type TlsEvents, TlsFiles, type TlsPaths } from '../net/tls/tls-files.ts';
import { nodeCertProblem, type NodeIdentity } from '../net/tls/node-certificate.ts';
import { parseAddress } from './address.ts';
import type { NodeConfig } from './load-config.ts';

const MOVED_ADVICE =
  '. If the directory of rollcall init has moved, correct the paths in its operator.env, and load it again';

const isFromInit = ({ keyPair }: TlsPaths): boolean =>
  keyPair?.cert.sourceName === 'ROLLCALL_TLS_CERT' &&
  keyPair.cert.from.endsWith('/certs/operator.crt');

/** Throws ConfigError naming the file. */
export function openTls(paths: TlsPaths, events?: TlsEvents): TlsFiles {
  try {
    return new TlsFiles(paths, events);
  } catch (error) {
    const isMissing = error instanceof Error && errorCode(error.cause) === 'ENOENT';
    const advice = isMissing && isFromInit(paths) ? MOVED_ADVICE : '';
    throw new ConfigError(messageOf(error) + advice, { cause: error });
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
