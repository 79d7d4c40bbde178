// TLS mutants: a peer or client is accepted under an identity that its certificate does not name.
import { inArea, type Mutant, tests } from '../mutant.ts';

const tls = inArea('tls');
const peers = tests('unit/transport/peer-certificates.test.ts');
const matrix = tests('unit/net/tls/certificate-matrix.thorough.test.ts');

export const tlsMutants: readonly Mutant[] = [
  tls(
    'a hello is not checked against the peer certificate',
    peers,
    'transport/peer-server.ts',
    'if (!this.#verifyPeer(call, key, hello.nodeId)) return undefined;',
    '',
  ),
  tls(
    'a node adds a stream to the link of another',
    peers,
    'transport/peer-server.ts',
    'if (!this.#verifyPeer(call, key, nodeId)) return undefined;',
    '',
  ),
  tls(
    'a node does not verify the name of the peer it dials',
    peers,
    'transport/peer-link.ts',
    "{ cluster, kind: 'node', name: this.#peer }",
    "{ cluster, kind: 'node' }",
  ),
  tls(
    'a client certificate is accepted for a peer',
    matrix,
    'transport/peer-server.ts',
    "verify: (certificate) => subjectProblem(certificate, { cluster, kind: 'node' }),",
    'verify: () => undefined,',
  ),
  tls(
    'clients of another cluster are accepted',
    matrix,
    'net/listener/listener.ts',
    'verify: (certificate) => wrongClusterProblem(certificate, tls.cluster),',
    'verify: () => undefined,',
  ),
  tls(
    'a name quoted inside another name is accepted',
    tests('unit/net/tls/node-certificate.test.ts'),
    'net/tls/subject.ts',
    '.replaceAll(/"(?:[^"\\\\]|\\\\.)*"/g, \'""\')',
    '',
  ),
  tls(
    'a plaintext node is unreachable during the migration to TLS',
    peers,
    'transport/peer-link.ts',
    'tls?.optional === true && state.plaintextReason === undefined',
    'false',
  ),
  tls(
    'a closed channel reconnects',
    tests('unit/schema/grpc-internals.test.ts'),
    'schema/grpc-internals.ts',
    'signal.throwIfAborted();\n      await waitForReady();',
    'await waitForReady();',
    {
      file: 'schema/grpc-internals.ts',
      find: `signal.throwIfAborted();
      const end`,
      replace: 'const end',
    },
  ),
];
