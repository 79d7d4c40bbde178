// Runs the CA rotation commands of docs/operations/tls.md verbatim on real processes, forwards and
// back, while a client writes and watches.
import { copyFileSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { RegistryClient } from '../../src/client/index.ts';
import { watch } from '../../src/client/core/watch/watch.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import { TlsFiles } from '../../src/shared/net/tls/tls-files.ts';
import { clientFor } from '../support/client-for.ts';
import { commandsOf, runCommands } from '../support/harness/runbook.ts';
import { setClientCert } from '../support/client-credentials.ts';
import { tempDirForAll } from '../support/hooks.ts';
import { pollUntil } from '../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../support/process-cluster.ts';

const NODES = ['n1', 'n2', 'n3'];
const HOSTS = [...NODES, 'payment'];
const TIMEOUT_MS = 60_000;

let cluster: ProcessCluster;
const hostOf = (name: string): string => join(directory, name);
const pathsOf = (folder: string, name: string): readonly string[] =>
  ['ca.crt', `${name}.crt`, `${name}.key`].map((file) => join(folder, file));

async function run(runbook: string, part: string, name: string): Promise<void> {
  const documented = commandsOf(runbook, part);
  const [commands, folder] = HOSTS.includes(name)
    ? [documented.replaceAll('n1', name), 'certs']
    : [documented.replace('operator', 'payment'), '.'];
  await runCommands(commands, [], { functions: `cd ${join(hostOf(name), folder)}\n` });
}

/** Copies a host's files from the operator's directory. */
function distribute(from: string, to: string): void {
  for (const name of HOSTS) {
    const folder = join(hostOf(name), to);
    mkdirSync(folder, { recursive: true });
    for (const path of pathsOf('', name)) {
      copyFileSync(join(hostOf('operator'), from, path), join(folder, path));
    }
  }
}

const directory = tempDirForAll('authority');
beforeAll(async () => {
  mkdirSync(hostOf('operator'));
  await run('tls', 'create certificates', 'operator');
  distribute('certs', 'certs');
  setClientCert(join(hostOf('payment'), 'certs'), 'payment');
  cluster = await ProcessCluster.start({
    ownFlags(id) {
      const [ca = '', cert = '', key = ''] = pathsOf(join(hostOf(id), 'certs'), id);
      return ['--tls-ca', ca, '--tls-cert', cert, '--tls-key', key];
    },
  });
});
afterAll(async () => {
  await cluster.stop();
  setClientCert(undefined);
});

const file = (from: string) => ({ sourceName: '--tls', from });

function clientWith(folder: string, onChanged?: () => void): RegistryClient & Disposable {
  const [ca = '', cert = '', key = ''] = pathsOf(folder, 'payment');
  const keyPair = { cert: file(cert), key: file(key) };
  const tls = new TlsFiles({ ca: file(ca), keyPair }, onChanged && { onChanged });
  return clientFor(cluster.endpoints, { tls });
}

/** Calls every node over a new connection. */
async function callAll(folder: string): Promise<void> {
  using client = clientWith(folder);
  await Promise.all(cluster.endpoints.map((endpoint) => client.status(endpoint, 5000)));
}

async function restart(node: ProcessNode): Promise<void> {
  await node.kill('SIGTERM');
  node.start();
  const isBack = async (): Promise<boolean> => {
    const status = await node.status().catch(() => undefined);
    return status !== undefined && status.leader_id !== '' && status.problems.length === 0;
  };
  await pollUntil(isBack, {
    what: `${node.id} to be back`,
    timeoutMs: TIMEOUT_MS,
    explain: () => cluster.logTails(),
  });
}

/** How often the node has reloaded its TLS files. */
const reloadCount = ({ logFile }: ProcessNode): number =>
  readFileSync(logFile, 'utf8').split('tls_files_changed').length - 1;

/**
 * A client that writes again each time its watch delivers the last write, and counts TLS reloads.
 */
class TestClient {
  readonly #client = clientWith(join(hostOf('payment'), 'certs'), () => {
    this.changes += 1;
  });
  readonly #end = new AbortController();
  readonly received: string[] = [];
  readonly #work: Promise<unknown>;
  changes = 0;

  constructor() {
    this.#work = Promise.all([this.#watch(), this.#write()]);
  }

  async end(): Promise<void> {
    this.#end.abort();
    await this.#work;
    this.#client.close();
  }

  async #watch(): Promise<void> {
    const { signal } = this.#end;
    const selector = { services: ['payment'] };
    for await (const { changes } of watch(this.#client, { selector, resumeToken: '', signal })) {
      for (const { instance } of changes) this.received.push(instance?.version ?? 'none');
    }
  }

  async #write(): Promise<void> {
    for (let count = 0; !this.#end.signal.aborted; count++) {
      const version = String(count);
      const address = { service_name: 'payment', instance_id: 'p1', host: '127.0.0.1', port: 80 };
      await this.#client.register({ instance: { ...address, version }, request_id: version });
      await pollUntil(() => this.received.length > count || this.#end.signal.aborted, {
        what: `the watch to deliver ${version}`,
        timeoutMs: TIMEOUT_MS,
        everyMs: 10,
      });
    }
  }
}

test('docs/operations/tls.md: rotating the CA node by node, and back, cuts off only old certificates', async () => {
  await run('rotation', 'create certificates', 'operator');
  const caller = new TestClient();
  let changes = 0;
  const before = new Map<ProcessNode, number>();
  /** Runs one documented step on all hosts and waits until all have reloaded their files. */
  const onEachHost = async (part: string, names: readonly string[]): Promise<void> => {
    for (const node of cluster.nodes) before.set(node, reloadCount(node));
    await Promise.all(names.map((name) => run('rotation', part, name)));
    if (names.includes('payment')) changes += 1;
    const isReloaded = (): boolean =>
      caller.changes >= changes &&
      cluster.nodes.every(
        (node) => !names.includes(node.id) || reloadCount(node) > (before.get(node) ?? 0),
      );
    await pollUntil(isReloaded, {
      what: `${part}: all hosts to reload the files`,
      timeoutMs: TIMEOUT_MS,
      explain: () => cluster.logTails(),
    });
    await callAll(join(hostOf('payment'), 'certs'));
  };

  for (const [from, previous] of [
    ['next', 'certs'],
    ['certs', 'next'],
  ] as const) {
    distribute(from, 'certs/next');
    await onEachHost('trust both CAs', HOSTS);
    await onEachHost('replace certificates', ['n1']);
    // Nodes with certificates from either CA trust each other.
    await restart(defined(cluster.nodes[0], 'n1'));
    await onEachHost('replace certificates', ['n2', 'n3', 'payment']);
    await onEachHost('trust only the new CA', HOSTS);
    for (const node of cluster.nodes) await restart(node);
    await callAll(join(hostOf('operator'), from));
    await expect(callAll(join(hostOf('operator'), previous))).rejects.toThrow();
  }
  await caller.end();
  expect(caller.received.length).toBeGreaterThan(100);
  expect(caller.received).toEqual(caller.received.map((_, at) => String(at)));
});
