// Runs the autopilot runbook on server processes with mTLS and access control.
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { defined } from '../../src/shared/lib/assert.ts';
import type { MembersResponse__Output } from '../../src/shared/schema/gen/rollcall/v1/MembersResponse.ts';
import { Certificates } from '../support/certificates.ts';
import { freePorts } from '../support/free-ports.ts';
import { commandsOf, localize, nodeOf, runCommands } from '../support/harness/runbook.ts';
import { pollUntil } from '../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../support/process-cluster.ts';
import { clientWith } from '../support/secure-calls.ts';
import { runAt } from '../unit/programs/cli/live-cli.ts';

const TIMES = { ROLLCALL_AUTOPILOT_STABLE_MS: '1s', ROLLCALL_AUTOPILOT_DEAD_MS: '3s' };

test('starting a new node replaces a dead one, under a new name or the same', async () => {
  using certificates = new Certificates();
  const options = { certificates, flags: ['--autopilot'], environment: TIMES };
  const cluster = await ProcessCluster.start(options);
  const [n1, n2, n3] = cluster.nodes;
  if (n1 === undefined || n2 === undefined || n3 === undefined) throw new Error('three nodes');
  const environment = {
    ROLLCALL_TLS_CA: certificates.path('ca.crt'),
    ROLLCALL_TLS_CERT: certificates.path('caller.crt'),
    ROLLCALL_TLS_KEY: certificates.path('caller.key'),
    ROLLCALL_TOKEN: '',
  };
  const cli = async (line: string): Promise<string> =>
    (await runAt(n1.clientAddress, line, { environment })).out;
  const start = (id: string, at: Pick<ProcessNode, 'clientAddress' | 'peerAddress'>): void => {
    const dataDir = join(cluster.directory, `new-${id}`);
    const { clientAddress, peerAddress } = at;
    const host = { documented: 'n4', id, clientAddress, peerAddress, dataDir };
    const members = [n1, n3].map((node) => ({
      documented: node.id,
      id: node.id,
      clientAddress: node.clientAddress,
      peerAddress: node.peerAddress,
      dataDir: node.dataDir,
    }));
    const commands = localize(
      commandsOf('autopilot', 'start the new server'),
      [...members, host],
      host,
    );
    mkdirSync(dataDir);
    certificates.issue(id);
    const inCertificates = commands.replaceAll('certs/', `${certificates.directory}/`);
    const node = nodeOf(inCertificates, host, `${dataDir}.log`, TIMES);
    cluster.adopt(node);
    node.start();
  };
  /** Waits for these voters, none of them with the incarnation `gone`, and no learner. */
  const votersAre = (expected: string, gone: string): Promise<void> =>
    pollUntil(
      async () => {
        const { members } = JSON.parse(await cli('members --json')) as MembersResponse__Output;
        const isSettled = members.every(
          ({ learner, incarnation }) => !learner && incarnation !== gone,
        );
        return isSettled && members.map(({ node_id: id }) => id).join(' ') === expected;
      },
      {
        what: `the voters ${expected}`,
        timeoutMs: 60_000,
        everyMs: 500,
        explain: () => cluster.logTails(),
      },
    );
  try {
    await pollUntil(
      async () => (environment.ROLLCALL_TOKEN = (await cli('token bootstrap')).trim()) !== '',
      { what: 'the first token', timeoutMs: 30_000 },
    );
    const [client = 0, peer = 0] = await freePorts(2);
    const addresses = { clientAddress: `127.0.0.1:${client}`, peerAddress: `127.0.0.1:${peer}` };
    // A certificate admits only the node that it names.
    certificates.issue('n5');
    certificates.issue('client-n4', { kind: 'client', name: 'n4' });
    for (const name of ['n5', 'client-n4']) {
      using other = clientWith(certificates.files(name), n1.clientAddress, 10_000);
      const { clientAddress: client_address, peerAddress: peer_address } = addresses;
      const member = { node_id: 'n4', client_address, peer_address, incarnation: 'a'.repeat(32) };
      await expect(other.addMember(member)).rejects.toThrow('run rollcall member add');
    }

    await n2.kill();
    start('n4', addresses);
    await votersAre('n1 n3 n4', '');

    const old = /"incarnation":"(\w+)"/.exec(readFileSync(n3.logFile, 'utf8'))?.[1];
    await n3.kill();
    start('n3', n3);
    await votersAre('n1 n3 n4', defined(old, 'n3 logs its incarnation'));
    await n1.kill();
    const survivors = [n3.clientAddress, addresses.clientAddress];
    await runCommands('rollcall register --service s --host h --port 1', survivors, {
      environment,
    });
  } finally {
    await cluster.stop('SIGKILL');
  }
});
