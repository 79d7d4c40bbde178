// Runs the Prober conformance suite against the network prober (in process and in a thread, with
// loopback servers) and the test fake.
import { systemClock } from '../../../../../src/programs/server/system-clock.ts';
import { createProber } from '../../../../../src/core/probes/prober.ts';
import { closedPort, httpInstance, tcpInstance } from '../../probes/instances.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { InstanceFixture } from '../../../../support/instance-fixture.ts';
import { ProberThread } from '../../../../support/prober-thread.ts';
import { proberConformance } from './prober.ts';

const network = createProber({
  clock: systemClock,
  userAgent: 'test',
  isLocal: true,
  lookup: () => Promise.reject(new Error('no names here')),
});
const onLoopback = {
  async instance(condition: 200 | 503 | 'hangs' | 'gone') {
    if (condition === 'gone') return closedPort();
    if (condition === 'hangs') return tcpInstance(() => undefined);
    return httpInstance((_, response) => response.writeHead(condition).end());
  },
  finish: <T>(promise: Promise<T>) => promise,
};

proberConformance('the network prober', () => ({ prober: network, ...onLoopback }));

proberConformance('the network prober in a thread', () => ({
  prober: new ProberThread(network).prober,
  ...onLoopback,
}));

proberConformance('the fake prober', () => {
  const clock = new FakeClock();
  const fixture = new InstanceFixture(clock);
  return {
    prober: fixture.prober('n1'),
    async instance(condition) {
      fixture.set('127.0.0.1:8080', condition);
      return 8080;
    },
    async finish(promise) {
      await clock.advance(2000);
      return promise;
    },
  };
});
