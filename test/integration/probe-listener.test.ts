// --listen-probes and /readyz?voter on real servers with mutual TLS.
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { Certificates } from '../support/certificates.ts';
import { freePorts } from '../support/free-ports.ts';
import { until } from '../support/poll.ts';
import {
  allocateAddresses,
  ProcessCluster,
  ProcessNode,
  serverCommand,
} from '../support/process-cluster.ts';

const START_MS = 60_000;

const statusOf = async (port: number, path: string): Promise<number> =>
  (await fetch(`http://127.0.0.1:${port}${path}`)).status;

test('probes need no certificate, serve nothing else, and tell a learner from a voter', async () => {
  using certificates = new Certificates();
  const [voter = 0, learner = 0] = await freePorts(2);
  const flags = [`--listen-probes=127.0.0.1:${voter}`, '--limit-connections=16'];
  const cluster = await ProcessCluster.start({ nodes: 1, certificates, flags });
  try {
    const [first] = cluster.nodes;
    const addresses = await allocateAddresses(cluster.directory, 'n2');
    const command = [
      ...serverCommand(addresses),
      ...certificates.serverFlags('n2'),
      `--listen-probes=127.0.0.1:${learner}`,
      `--initial-members=n1=${first?.peerAddress},n2=${addresses.peerAddress}`,
      `--join=${addresses.clientAddress},${first?.clientAddress}`,
    ];
    const second = new ProcessNode(addresses, { command });
    cluster.adopt(second);
    second.start();
    await until('n2 is ready', async () => (await statusOf(learner, '/readyz')) === 200, START_MS);

    const paths = ['/healthz', '/readyz?voter', '/readyz?voter=false', '/readyz?votr'];
    const others = ['/', '/metrics', '/v1/cluster', '/openapi.json'];
    const statuses = (port: number, all: readonly string[]): Promise<number[]> =>
      Promise.all(all.map((path) => statusOf(port, path)));
    expect(await statuses(voter, paths)).toEqual([200, 200, 200, 400]);
    expect(await statuses(learner, paths)).toEqual([200, 503, 200, 400]);
    expect(await statuses(voter, others)).toEqual([404, 404, 404, 404]);

    const port = Number(first?.clientAddress.split(':')[1]);
    const sockets = Array.from({ length: 17 }, () => connect(port, '127.0.0.1').resume());
    // The first connection to be closed shows that the client port is at its limit.
    await Promise.race(sockets.map((socket) => once(socket, 'close').catch(() => undefined)));
    expect(await statusOf(voter, '/healthz')).toBe(200);
    const idle = Array.from({ length: 40 }, () => connect(voter, '127.0.0.1').resume());
    await Promise.race(idle.map((socket) => once(socket, 'close').catch(() => undefined)));
    expect(await statusOf(voter, '/healthz')).toBe(200);
    for (const socket of [...sockets, ...idle]) socket.destroy();
  } finally {
    await cluster.stop();
  }
});
