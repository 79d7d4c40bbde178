// Runs the PeerTransport conformance suite against the gRPC transport on loopback.
import { createGrpcPeerTransport } from '../../../../../src/core/transport/grpc-peer-transport.ts';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import { pino } from 'pino';
import { systemClock } from '../../../../../src/programs/server/system-clock.ts';
import { peerTransportConformance } from './peer-transport.ts';
import { freePorts } from '../../../../support/free-ports.ts';

// The suite restarts transports on their former ports.
const ports = [...(await freePorts(90))];

peerTransportConformance('gRPC', () => ({
  create: (self, at) =>
    createGrpcPeerTransport({
      listen: at ?? `127.0.0.1:${ports.pop()}`,
      self,
      log: pino({ level: 'silent' }),
      clock: systemClock,
      // Long, so that a busy machine does not make a peer look dead.
      heartbeatMs: 5000,
      limits: { pingTimeoutMs: 60_000, helloTimeoutMs: 60_000, dialTimeoutMs: 60_000 },
      random: seededRandom(1),
    }),
}));
