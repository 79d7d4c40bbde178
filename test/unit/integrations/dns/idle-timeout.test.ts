// The idle timeout of DNS over TCP (RFC 7766, section 6.2.3).
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import { MessageChannel } from 'node:worker_threads';
import { expect, onTestFinished, test } from 'vitest';
import { DnsCounters } from '../../../../src/integrations/dns/counters.ts';
import { serveDns } from '../../../../src/integrations/dns/thread.ts';
import { listenAtHost } from '../../../../src/core/transport/host-listener.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

test('an idle connection is closed even if the first port was in use for UDP', async () => {
  const host = '127.0.0.1';
  const occupant = createSocket('udp4').bind(0, host);
  onTestFinished(() => void occupant.close());
  await once(occupant, 'listening');
  const ports = [occupant.address().port];
  const clock = new FakeClock();
  const { port1: main, port2: port } = new MessageChannel();
  onTestFinished(() => main.postMessage({ kind: 'stop' }, []));
  serveDns(
    { zone: 'cluster.local', connections: 1, counters: new DnsCounters().memory },
    { port, clock, listen: (_, create) => listenAtHost({ host, port: ports.pop() ?? 0 }, create) },
  );
  main.postMessage({ kind: 'listen', host, port: 0 }, []);
  const [listening] = (await once(main, 'message')) as [{ readonly port: number }];

  const socket = connect(listening.port, host).resume();
  onTestFinished(() => void socket.destroy());
  await once(socket, 'connect');
  const connectedMs = clock.now();
  await clock.until(() => socket.readableEnded, 'the idle timeout');
  expect(clock.now() - connectedMs).toBeGreaterThanOrEqual(10_000);
});
