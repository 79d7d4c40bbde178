// `rollcall certs renew` and Cluster.RenewCertificate on a real node.
import { copyFileSync, readFileSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Command } from 'commander';
import { INSTALLED_CONFIG, useLocalNode } from '../../../../src/programs/cli/options/local-node.ts';
import { readCa, readCertificate } from '../../../../src/programs/cli/certificate-files.ts';
import { reissueCertificate } from '../../../../src/shared/net/tls/certificate.ts';
import { expiryOf } from '../../../../src/shared/net/tls/renewal.ts';
import { TlsFiles } from '../../../../src/shared/net/tls/tls-files.ts';
import { X509Certificate } from 'node:crypto';
import { FakeContext } from '../../../support/cli-context.ts';
import { run } from '../../../support/cli-run.ts';
import { clientFor } from '../../../support/client-for.ts';
import { tempDirForAll } from '../../../support/hooks.ts';
import { until } from '../../../support/poll.ts';
import { allocateAddresses, serverCommand } from '../../../support/process-cluster.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';

const DAY_MS = 86_400_000;
const directory = tempDirForAll('renew');
const at = (name: string): string => join(directory, name);
const installed = (): string => readFileSync(at('live.crt'), 'utf8');
const file = (name: string) => ({ sourceName: '--tls', from: at(name) });
const times = (): readonly number[] =>
  ['live', 'n1', 'me'].map((name) => statSync(at(`${name}.crt`)).mtimeMs);
let node: SpawnedProgram;
let endpoint: string;

const cli = (line: string) =>
  run(
    `${line} --timeout-ms 60s --endpoints ${endpoint} --tls-ca ${at('ca.crt')} --tls-cert ${at('me.crt')} --tls-key ${at('me.key')}`,
  );

beforeAll(async () => {
  for (const line of ['init', 'issue n1', 'issue n2', 'issue me --client'])
    await run(`certs ${line} --dir ${directory}`);
  await run(`certs init --dir ${at('other')}`);
  copyFileSync(at('n1.crt'), at('live.crt'));
  symlinkSync('live.crt', at('link.crt'));
  const addresses = await allocateAddresses(directory, 'n1');
  endpoint = addresses.clientAddress;
  const tls = [
    `--tls-ca=${at('ca.crt')}`,
    `--tls-cert=${at('link.crt')}`,
    `--tls-key=${at('n1.key')}`,
  ];
  node = new SpawnedProgram([
    ...serverCommand(addresses),
    ...tls,
    `--initial-members=n1=${addresses.peerAddress}`,
  ]);
  await node.until('the start', () => node.output.includes('"ready"'));
  await until('a leader', async () => (await cli('services')).exitCode === 0);
});
afterAll(async () => {
  node.killGroup('SIGKILL');
  await node.exited();
});

function reissued(
  certificate: X509Certificate,
  fromDays: number,
  untilDays: number,
  ca = '.',
): string {
  const [from, end] = [Date.now() + fromDays * DAY_MS, Date.now() + untilDays * DAY_MS];
  return reissueCertificate(
    certificate,
    { from: new Date(from), until: new Date(end), serial: 'a'.repeat(32) },
    readCa(at(ca)),
  );
}

test('a node installs nothing but a later, valid copy of its own certificate', async () => {
  const tls = new TlsFiles({
    ca: file('ca.crt'),
    keyPair: { cert: file('me.crt'), key: file('me.key') },
  });
  using client = clientFor([endpoint], { tls });
  const [before, own] = [installed(), readCertificate(at('n1.crt'))];
  const edited = (from: string, to: string): X509Certificate =>
    new X509Certificate(Buffer.from(own.raw.toString('latin1').replace(from, to), 'latin1'));
  for (const [pem, problem] of [
    ['', 'it is empty'],
    ['x'.repeat(20_000), 'limit 16384'],
    [reissued(own, -1, 500, 'other'), 'another CA'],
    [reissued(readCertificate(at('n2.crt')), -1, 500), 'another key'],
    [reissued(edited('node/n1', 'node/n2'), -1, 500), 'other names'],
    [reissued(edited('localhost', 'otherhost'), -1, 500), 'other names'],
    [reissued(own, 1, 500), 'not valid before'],
    [reissued(own, -2, -1), 'not valid after'],
  ] as const)
    await expect(client.renewCertificate(endpoint, pem)).rejects.toThrow(problem);
  expect(await client.renewCertificate(endpoint, reissued(own, -1, 1))).toBe(expiryOf(own));
  expect(installed()).toBe(before);
});

test('a run writes nothing while no certificate is due', async () => {
  const before = times();
  expect(await cli('certs renew')).toMatchObject({
    exitCode: 0,
    err: '',
    out: expect.stringMatching(/^me: unchanged.*\nn1: unchanged.* peer port$/),
  });
  expect(times()).toEqual(before);
});

test('overlapping runs succeed, and leave out a node that is no member', async () => {
  const other = readFileSync(at('n2.crt'), 'utf8');
  const runs = await Promise.all(
    [402, 400, 401].map((days) => cli(`certs renew --force --days ${days}`)),
  );
  expect(runs).toMatchObject(runs.map(() => ({ exitCode: 0, err: '' })));
  expect(expiryOf(readCertificate(at('live.crt')))).toBeGreaterThan(Date.now() + 401 * DAY_MS);
  expect(readFileSync(at('n2.crt'), 'utf8')).toBe(other);
});

test('a member that is down and a CA that expires fail the run, which still renews the rest', async () => {
  await cli('member add n2 127.0.0.1:2 127.0.0.1:1');
  const { exitCode, err } = await cli('certs renew --force --days 4000');
  expect(exitCode).toBe(1);
  expect(err).toMatch(/^n2: .*--ssh.*\nca: .*rotate it.*\n.*incomplete: n2, ca$/);
  expect(readCertificate(at('live.crt')).validTo).toBe(readCertificate(at('ca.crt')).validTo);
});

/** A host that has the node's configuration at `path`, and one open port on loopback. */
function nodeHost(path: string, listen: string, openPort: number): FakeContext {
  const context = new FakeContext();
  const config = {
    listen_client: listen,
    advertise_client: endpoint,
    tls_ca: at('ca.crt'),
    tls_cert: at('link.crt'),
    tls_key: at('n1.key'),
  };
  context.files.set(path, JSON.stringify(config));
  context.host.probePort = (_host?: string, port?: number) =>
    Promise.resolve(port === openPort ? 'open' : 'closed');
  return context;
}

test.each([
  ['status', INSTALLED_CONFIG, '10.0.0.1:7400', 22],
  ['status', INSTALLED_CONFIG, '0.0.0.0:7400', 7400],
  ['status --config node.yaml', 'node.yaml', '10.0.0.1:7400', 7400],
])('%s finds the node of %s, which listens on %s', async (command, path, listen, openPort) => {
  expect((await run(command, nodeHost(path, listen, openPort))).out).toContain(endpoint);
});

test.each([7400, 7410])("a server on 127.0.0.1:%i precedes the host's node", async (port) => {
  const command = new Command().option('--endpoints <list>');
  await useLocalNode(command, nodeHost(INSTALLED_CONFIG, '10.0.0.1:7400', port));
  expect(command.opts()).toEqual({});
});

test('a renewal needs operate:*', async () => {
  await cli(`token bootstrap --out ${at('admin')}`);
  await cli(`token create reader --allow read:* --out ${at('reader')} --token-file ${at('admin')}`);
  expect((await cli(`certs renew --token-file ${at('reader')}`)).err).toMatch(/^n1: .*operate/);
});

test('with --timeout-ms, a command waits that long for a node to open its port', async () => {
  const context = new FakeContext();
  await run('token bootstrap --endpoints 127.0.0.1:1 --timeout-ms 60s', context);
  expect(context.runtime.now()).toBeGreaterThan(55_000);
});
