// TLS mutants: a peer or client is accepted under an identity that its certificate does not name.
import { inArea, type Mutant, tests } from '../mutant.ts';

const tls = inArea('tls');
const peers = tests('unit/core/transport/peer-certificates.thorough.test.ts');
const matrix = tests('unit/shared/net/tls/certificate-matrix.thorough.test.ts');

export const tlsMutants: readonly Mutant[] = [
  tls(
    'a hello is not checked against the peer certificate',
    peers,
    'core/transport/peer-server.ts',
    'if (!this.#verifyPeer(call, key, hello.nodeId)) return undefined;',
    '',
  ),
  tls(
    'a node adds a stream to the link of another',
    peers,
    'core/transport/peer-server.ts',
    'if (!this.#verifyPeer(call, key, nodeId)) return undefined;',
    '',
  ),
  tls(
    'a node does not verify the name of the peer it dials',
    peers,
    'core/transport/peer-link.ts',
    "{ cluster, kind: 'node', name: this.#peer }",
    "{ cluster, kind: 'node' }",
  ),
  tls(
    'a client certificate is accepted for a peer',
    matrix,
    'core/transport/peer-server.ts',
    "verify: (certificate) => subjectProblem(certificate, { cluster, kind: 'node' }),",
    'verify: () => undefined,',
  ),
  tls(
    'clients of another cluster are accepted',
    matrix,
    'api/listener/listener.ts',
    'verify: (certificate) => wrongClusterProblem(certificate, tls.cluster),',
    'verify: () => undefined,',
  ),
  tls(
    'a name quoted inside another name is accepted',
    tests('unit/shared/net/tls/node-certificate.test.ts'),
    'shared/net/tls/subject.ts',
    '.replaceAll(/"(?:[^"\\\\]|\\\\.)*"/g, \'""\')',
    '',
  ),
  tls(
    'a plaintext node is unreachable during the migration to TLS',
    peers,
    'core/transport/peer-link.ts',
    'tls?.optional === true && state.plaintextReason === undefined',
    'false',
  ),
  tls(
    'a closed channel reconnects',
    tests('unit/shared/schema/grpc-internals.test.ts'),
    'shared/schema/grpc-internals.ts',
    'signal.throwIfAborted();\n      await waitForReady();',
    'await waitForReady();',
    {
      file: 'shared/schema/grpc-internals.ts',
      find: `signal.throwIfAborted();
      const end`,
      replace: 'const end',
    },
  ),
];
