// Testbed self-test: signals reach the server process itself, and nodes can be added and removed.
import { readFileSync, readlinkSync } from 'node:fs';
import { pollUntil, until } from '../../../poll.ts';
import { type Check, expect, leaderOf } from './environment.ts';

function stateOf(pid: number): string {
  try {
    return /^State:\s+(\S)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? '';
  } catch {
    return 'gone';
  }
}

const signals: Check = {
  title: 'signals hit the server itself',
  needs: [],
  run: async (testbed) => {
    const node = await leaderOf(testbed);
    const { pid } = node;
    // The node becomes leader before it logs that it is ready.
    await until(`the log of ${node.id} to report pid ${pid}`, () =>
      readFileSync(node.logFile, 'utf8').includes(`"pid":${pid},`),
    );
    node.signal('SIGSTOP');
    await until('a stop', () => stateOf(pid) === 'T', 5000);
    node.signal('SIGCONT');
    await until('a resume', () => stateOf(pid) !== 'T', 5000);
    await node.kill();
    expect(stateOf(pid) === 'gone' && node.exitCode === undefined, `${pid} still runs`);
    const next = await leaderOf(testbed);
    node.start();
    expect(next !== node, `${node.id} was killed and leads`);
    return `${node.id} stopped, resumed and was killed; ${next.id} leads`;
  },
};

const hosts: Check = {
  title: 'each node has its own network namespace',
  needs: ['network'],
  run: (testbed) => {
    const namespaces = [process.pid, ...testbed.nodes.map(({ pid }) => pid)].map((pid) =>
      readlinkSync(`/proc/${pid}/ns/net`),
    );
    expect(new Set(namespaces).size === namespaces.length, namespaces.join(' '));
    return Promise.resolve(testbed.endpoints.join(' '));
  },
};

const members: Check = {
  title: 'a node is added as a learner, then removed with its resources',
  needs: [],
  run: async (testbed) => {
    const node = await testbed.addNode('n4');
    node.start();
    await pollUntil(async () => (await node.status()).role === 'LEARNER', {
      what: 'n4 to be a learner',
      timeoutMs: 30_000,
      everyMs: 50,
    });
    const { pid } = node;
    await testbed.removeNode(node);
    expect(stateOf(pid) === 'gone' && testbed.nodes.length === 3, 'n4 remains');
    return `n4 followed at ${node.peerAddress}`;
  },
};

export const processChecks: readonly Check[] = [hosts, signals, members];
