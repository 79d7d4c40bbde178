// Tests a real server's DNS listener with Node's resolver and the commands of docs/guides/dns.md.
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { checkListeners } from '../../src/programs/server/listen-check.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import { clientFor } from '../support/client-for.ts';
import { commandsOf, runCommands } from '../support/harness/runbook.ts';
import { queryOverTcp, queryOf } from '../support/dns-client.ts';
import { freePorts } from '../support/free-ports.ts';
import { pollUntil } from '../support/poll.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { requireProgram } from '../support/required-program.ts';

let cluster: ProcessCluster;
let dnsAddress: string;
beforeAll(async () => {
  const flags = [
    '--listen-dns=127.0.0.1:0',
    '--listen-consul=127.0.0.1:0',
    '--consul-datacenter=eu',
  ];
  cluster = await ProcessCluster.start({ nodes: 1, flags });
  const [node] = cluster.nodes;
  const readLog = (): string => readFileSync(defined(node, 'a node').logFile, 'utf8');
  await pollUntil(() => /"dns":"[^"]+"/.test(readLog()), { what: 'ready', timeoutMs: 30_000 });
  dnsAddress = defined(/"dns":"([^"]+)"/.exec(readLog())?.[1], 'the DNS address');
  const client = clientFor([defined(node, 'a node').clientAddress], { timeoutMs: 10_000 });
  for (const id of ['1', '2']) {
    await client.register({
      instance: {
        instance_id: `payment-${id}`,
        service_name: 'payment',
        host: `10.0.0.${id}`,
        port: 8080,
        ports: { admin: 9000 },
      },
    });
  }
  client.close();
});
afterAll(() => cluster.stop());

const PAYMENT = 'payment.default.svc.cluster.local';

test("Node's resolver finds instances and ports", async () => {
  const resolver = new Resolver({ timeout: 5000 });
  resolver.setServers([dnsAddress]);
  expect(new Set(await resolver.resolve4(PAYMENT))).toEqual(new Set(['10.0.0.1', '10.0.0.2']));
  const ports = await resolver.resolveSrv(`_admin._tcp.${PAYMENT}`);
  expect(ports.map(({ port }) => port)).toEqual([9000, 9000]);
  expect(await resolver.resolve4(ports[0]?.name ?? '')).toHaveLength(1);
  await expect(resolver.resolve4(`x${PAYMENT}`)).rejects.toMatchObject({ code: 'ENOTFOUND' });
  await expect(resolver.resolve6(PAYMENT)).rejects.toMatchObject({ code: 'ENODATA' });
});

test('the consul zone lists the members, in the configured datacenter', async () => {
  const resolver = new Resolver({ timeout: 5000 });
  resolver.setServers([dnsAddress]);
  const { peerAddress } = defined(cluster.nodes[0], 'a node');
  const port = Number(peerAddress.split(':')[1]);
  const name = '7f000001.addr.eu.consul';
  const members = await resolver.resolveSrv('consul.service.eu.consul');
  expect(members).toMatchObject([{ name, port, priority: 1, weight: 1 }]);
  expect(await resolver.resolve4(name)).toEqual(['127.0.0.1']);
  expect(await resolver.resolve4('n1.node.consul')).toEqual(['127.0.0.1']);
});

test('the manual’s commands for dig', async (context) => {
  requireProgram(context, 'dig');
  const commands = commandsOf('dns', 'query');
  const [, port = ''] = dnsAddress.split(':');
  const output = await runCommands(commands.replaceAll('7453', port), [], { timeoutMs: 30_000 });
  expect(output).toMatch(/IN\s+A\s+10\.0\.0\.1/);
  expect(output).toMatch(/IN\s+SRV\s+0 100 8080 /);
});

test('DNS is listening as soon as /readyz is 200', async () => {
  const [httpPort = 0, dnsPort = 0] = await freePorts(2);
  const dns = { host: '127.0.0.1', port: dnsPort };
  const flags = [`--listen-http=127.0.0.1:${httpPort}`, `--listen-dns=127.0.0.1:${dns.port}`];
  const starting = ProcessCluster.start({ nodes: 1, flags });
  try {
    // Any response counts: the node may become ready at any moment after the first.
    const responds = (): Promise<boolean> =>
      fetch(`http://127.0.0.1:${httpPort}/readyz`).then(Boolean, () => false);
    await pollUntil(responds, { what: 'HTTP', timeoutMs: 30_000 });
    expect(await queryOverTcp(dns, queryOf('cluster.local', 'SOA'), 10_000)).toHaveProperty('id');
  } finally {
    await (await starting).stop();
  }
});

test('a UDP port that is in use is rejected with the name of its flag', async () => {
  // An ephemeral UDP port may be in use for TCP as well.
  const [port = 0] = await freePorts(1);
  const other = createSocket('udp4').bind(port, '127.0.0.1');
  await once(other, 'listening');
  const wanted = {
    address: { host: '127.0.0.1', port },
    name: '--listen-dns',
    udp: true,
  } as const;
  await expect(checkListeners([wanted])).rejects.toThrow(
    `--listen-dns: 127.0.0.1:${port} is already in use for UDP`,
  );
  other.close();
});
