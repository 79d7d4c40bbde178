// Runs the PeerTransport conformance suite against the in-memory network of the node tests.
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { MemoryNetwork } from '../../../../support/memory-transport.ts';
import { peerTransportConformance } from './peer-transport.ts';

peerTransportConformance('MemoryTransport', () => {
  const clock = new FakeClock();
  const network = new MemoryNetwork({ clock });
  let created = 0;
  return {
    create: (self, at) =>
      network.transport(nodeId(self), clock, at ?? `memory:${self}/${++created}`),
    pump: () => void clock.advance(5),
  };
});
