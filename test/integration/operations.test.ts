// Runs the runbooks that need neither load nor a second cluster verbatim on real processes: first
// start, restart, state rebuild, temporary and permanent quorum loss, and service registration. The
// cluster, recovery and compose suites run the others.
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { defined } from '../../src/shared/lib/assert.ts';
import { clientFor } from '../support/client-for.ts';
import {
  commandsOf,
  localize,
  nodeOf,
  type RunbookNode,
  runCommands,
} from '../support/harness/runbook.ts';
import { finalList } from '../support/harness/final-list.ts';
import { untilEqualHashes } from '../support/equal-hashes.ts';
import { tempDirForAll } from '../support/hooks.ts';
import { pollUntil, until } from '../support/poll.ts';
import { freePorts } from '../support/free-ports.ts';
import { type ProcessNode } from '../support/process-cluster.ts';

let hosts: readonly RunbookNode[] = [];
let nodes: readonly ProcessNode[] = [];

const at = <T>(list: readonly T[], position: number): T => defined(list[position], 'one of three');

/** Adapts the commands documented for n1 to another host. */
const forHost = (commands: string, name: string): string =>
  commands
    .replace('--node-id n1', `--node-id ${name}`)
    .replaceAll(/(--listen-(?:client|peer)) 10\.0\.0\.1/g, `$1 10.0.0.${name.slice(1)}`);

/** Runs a part on that host. The documented n1 stays n1, but the directory is the host's. */
const onHost = (position: number, runbook: string, part: string): Promise<string> =>
  runCommands(
    localize(commandsOf(runbook, part), hosts, at(hosts, position)),
    hosts.map(({ clientAddress }) => clientAddress),
  );

/** Like `onHost`, but the host plays the documented n1. */
const asFirst = (position: number, runbook: string, part: string): Promise<string> => {
  const host = at(hosts, position);
  const roles = [{ ...host, documented: 'n1' }];
  return runCommands(localize(commandsOf(runbook, part), roles, host), [host.clientAddress]);
};

const directory = tempDirForAll('operations');
beforeAll(async () => {
  const ports = await freePorts(6);
  hosts = ['n1', 'n2', 'n3'].map((id, position) => ({
    documented: id,
    id,
    clientAddress: `127.0.0.1:${ports[2 * position] ?? 0}`,
    peerAddress: `127.0.0.1:${ports[2 * position + 1] ?? 0}`,
    dataDir: join(directory, id, 'data'),
  }));
  nodes = hosts.map((host) => {
    mkdirSync(join(directory, host.id));
    const commands = forHost(commandsOf('setup', 'start each server'), host.id);
    const log = join(directory, `${host.id}.log`);
    return nodeOf(localize(commands, hosts, host), host, log, {});
  });
  for (const node of nodes) node.start();
  await onHost(0, 'setup', 'wait until ready');
});

afterAll(() => Promise.all(nodes.map((node) => node.kill('SIGKILL'))));

const connect = () =>
  clientFor(
    hosts.map(({ clientAddress }) => clientAddress),
    { timeoutMs: 60_000 },
  );

// Each test finds three current nodes and no instances.
afterEach(async () => {
  for (const node of nodes) node.start();
  await until(
    'the nodes to serve',
    async () => (await Promise.all(nodes.map(listedBy))).length > 0,
  );
  using client = connect();
  for (const { instance_id } of (await client.listInstances({})).instances)
    await client.deregister({ instance_id, request_id: randomUUID() });
  for (const node of nodes)
    await until(`${node.id} to be current`, async () => (await listedBy(node)).length === 0);
});

async function register(id: string): Promise<void> {
  using client = connect();
  const instance = { service_name: 'payment', instance_id: id, host: 'h', port: 1 };
  await client.register({ instance: { ...instance, ttl_ms: 3_600_000 }, request_id: randomUUID() });
}

const listedBy = async (node: ProcessNode): Promise<readonly string[]> =>
  [...(await finalList(node.id, node.clientAddress)).instances.keys()].toSorted();

const isRegistered = async (): Promise<boolean> =>
  (await listedBy(at(nodes, 0))).includes('payment-1');

describe('the documented runbooks', () => {
  // These come first, because a drain waits longer after a node has been killed.
  test('services: a program is registered as long as it runs', async () => {
    const endpoints = hosts.map(({ clientAddress }) => clientAddress);
    const [port = 0] = await freePorts(1);
    const server = join(directory, 'server.cjs');
    writeFileSync(server, `require('http').createServer(() => process.exit()).listen(${port})`);
    const commands = commandsOf('services', 'run a program')
      .replace('8080', String(port))
      .replace('server.js', server);
    const running = runCommands(commands, endpoints);
    const listed = (): Promise<string> => runCommands('rollcall instances payment', endpoints);
    const isListed = async (): Promise<boolean> => (await listed()).includes(`127.0.0.1:${port}`);
    await until('payment-1 to be registered', isRegistered, 20_000);
    expect(await isListed()).toBe(true);
    await expect(fetch(`http://127.0.0.1:${port}`)).rejects.toThrow('fetch failed');
    await running;
    expect(await isListed()).toBe(false);
  });

  test('services: an instance is kept registered, taken out of rotation and deregistered', async () => {
    const endpoints = hosts.map(({ clientAddress }) => clientAddress);
    const ending = new AbortController();
    const kept = runCommands(commandsOf('services', 'register with --keep'), endpoints, ending);
    try {
      await pollUntil(async () => (await listedBy(at(nodes, 0))).includes('payment-1'), {
        what: 'payment-1 to be registered',
        timeoutMs: 20_000,
      });
      await runCommands(commandsOf('services', 'enable maintenance'), endpoints);
      const output = await runCommands('rollcall instances payment', endpoints);
      expect(output).toMatch(/payment-1 +127\.0\.0\.1:8080 +unhealthy \(maintenance\)/);
      const left = await runCommands(commandsOf('services', 'drain an instance'), endpoints);
      expect(left).toMatch(/^deregistered payment-1, revision \d+$/m);
    } finally {
      ending.abort();
      await expect(kept).rejects.toThrow('aborted');
    }
  });

  test('first, restart: three servers form a cluster; after each restart the command waits until the node has caught up (G1)', async () => {
    const formed = await onHost(0, 'setup', 'wait until ready');
    expect(formed.match(/^n[123] .*(?:leader|follower)/gm)).toHaveLength(3);
    for (const [position, node] of nodes.entries()) {
      await node.kill('SIGTERM');
      expect(node.exitCode).toBe(0);
      await register(`while-${node.id}-is-away`);
      node.start();
      const table = await asFirst(position, 'restart', 'wait for the node');
      expect(table).toMatch(new RegExp(`^${node.id} +127`, 'm'));
      expect(await listedBy(node)).toContain(`while-${node.id}-is-away`);
    }
  });

  test('state: a node whose state was moved away rebuilds the same state (G12)', async () => {
    await register('one');
    const node = at(nodes, 1);
    await node.kill('SIGTERM');
    await onHost(1, 'state', "on the node's host, while it is stopped");
    expect(existsSync(join(node.dataDir, 'state'))).toBe(false);
    expect(existsSync(join(node.dataDir, 'state.kept'))).toBe(true);
    node.start();
    await pollUntil(async () => (await listedBy(node)).includes('one'), {
      what: 'n2 to have its instance again',
    });
    await untilEqualHashes(nodes, 20_000, () => '');
  });

  test('quorum: the survivor serves stale reads, and one returning node restores the quorum (G1)', async () => {
    await register('one');
    const survivor = at(nodes, 0);
    await until('n1 to have it', async () => (await listedBy(survivor)).includes('one'));
    await Promise.all([at(nodes, 1).kill('SIGKILL'), at(nodes, 2).kill('SIGKILL')]);
    const output = await onHost(0, 'quorum', "on the survivor's host");
    expect(output).toMatch(/payment +one /);
    const write = runCommands(
      'rollcall register --service payment --host h --port 1 --id two --ttl-ms 3600000',
      hosts.map(({ clientAddress }) => clientAddress),
    );
    await expect(write).rejects.toThrow(/no_quorum|refused/);
    at(nodes, 2).start();
    await onHost(0, 'setup', 'wait until ready');
    await register('two');
    expect(await listedBy(survivor)).toEqual(['one', 'two']);
  });

  test('quorum: after a permanent loss, a new cluster forms once the old directories are moved away', async () => {
    await register('one');
    await Promise.all(nodes.map((node) => node.kill('SIGKILL')));
    for (const [position, node] of nodes.entries()) {
      await onHost(position, 'quorum', 'on the host of each node, while it is stopped');
      expect(existsSync(`${node.dataDir}.lost`)).toBe(true);
      node.start();
    }
    await onHost(0, 'setup', 'wait until ready');
    expect(await listedBy(at(nodes, 0))).toEqual([]);
    await register('two');
  });
});
