// npm run suite -- golden --name v2: writes the golden files of this build, or of another commit,
// into a new directory here. Existing ones are never rewritten: they represent users' data.
import { rejects } from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { brotliCompressSync } from 'node:zlib';
import { Command } from 'commander';
import { defined } from '../../../src/shared/lib/assert.ts';
import { setTokenFor } from '../../support/client-credentials.ts';
import { definitionsClient, registryClient, rpc } from '../../support/grpc-client.ts';
import { listenerAddress } from '../../support/listener-address.ts';
import { pollUntil } from '../../support/poll.ts';
import { ProcessCluster } from '../../support/process-cluster.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
import { SpawnedProgram } from '../../support/spawned-program.ts';
import { MARKED_TEXT } from '../../support/unusual-text.ts';
import { readIdentity } from '../../../src/core/storage/data-dir/identity.ts';
import type { QuarantinedDir, GoldenManifest } from './manifest.ts';
import { pack } from './pack.ts';
import {
  type BackupDescription,
  type DataDirDescription,
  describeDataDir,
  describeBackup,
} from './description.ts';
import {
  loseLogAndRejoin,
  makeInterruptedDir,
  makeQuarantinedDir,
  makeFailedDiskDir,
} from './rare-dirs.ts';
import { ruleOutCandidates } from './ruled-out.ts';
import { samplesInHex } from './samples.ts';
import { makeSealedDir } from './sealed-dir.ts';
import { stopWithUncommittedTail } from './uncommitted-tail.ts';

interface Workspace {
  readonly main: string;
  /** False for builds that predate grants. */
  readonly hasGrants: boolean;
  /** The output directory. */
  readonly folder: string;
  readonly scratch: string;
  readonly dataDirs: Record<string, DataDirDescription>;
  readonly backups: Record<string, BackupDescription>;
  readonly givenUp: Record<string, QuarantinedDir>;
  readonly entering: Record<string, DataDirDescription>;
}

const TIMEOUT_MS = 20_000;

const withoutSockets = (path: string): boolean => !basename(path).endsWith('.sock');
/** The old data that a recovery keeps is never read. */
const isFormerData = (path: string): boolean => path.startsWith('former-');

/** Copies the data directory of a stopped node. */
function copyOf({ scratch }: Workspace, name: string, directory: string): string {
  const copy = join(scratch, `${name}-copy`);
  cpSync(directory, copy, { recursive: true, filter: withoutSockets });
  return copy;
}

async function saveDataDir(workspace: Workspace, name: string, directory: string): Promise<void> {
  const copy = copyOf(workspace, name, directory);
  savePacked(workspace, name, copy);
  workspace.dataDirs[name] = await describeDataDir(copy);
}

function savePacked({ folder }: Workspace, name: string, directory: string): void {
  writeFileSync(join(folder, `${name}.data-dir.br`), pack(directory, isFormerData));
}

/** `count` registrations of ten services in turn, and one of each other kind of write. */
async function write(cluster: ProcessCluster, count: number): Promise<void> {
  using client = registryClient(defined(cluster.endpoints[0], 'an endpoint'));
  for (let number = 0; number < count; number++) {
    const instance = {
      namespace: 'default',
      service_name: `service-${(number % 25) % 10}`,
      instance_id: `instance-${number % 25}`,
      host: '127.0.0.9',
      port: 8000 + number,
      metadata: { number: String(number) },
      tags: ['golden', `t${number % 3}`],
    };
    const request = { instance, request_id: `golden-${number}` };
    await rpc(client, 'register', request, TIMEOUT_MS);
  }
  const override = {
    namespace: 'default',
    instance_id: 'instance-1',
    maintenance: 'ON',
  } as const;
  await rpc(client, 'setStatus', override, TIMEOUT_MS);
  const removal = { namespace: 'default', instance_id: 'instance-2', reason: 'golden' };
  await rpc(client, 'deregister', removal, TIMEOUT_MS);
}

/** Runs and stops a cluster to produce real data directories; resolves with its directory. */
async function runCluster(workspace: Workspace, name: string, count: number): Promise<string> {
  const { main, scratch } = workspace;
  const environment = count < 100 ? {} : { ROLLCALL_LIMIT_LOG_ENTRIES: '100' };
  const directory = join(scratch, name);
  const cluster = await ProcessCluster.start({
    main,
    directory,
    environment,
    flags: workspace.hasGrants ? ['--listen-consul=127.0.0.1:0'] : [],
    startWithinMs: 60_000,
  });
  // A lone last resort needs its connection until the nodes have stopped.
  using registrant = registryClient(defined(cluster.endpoints[0], 'an endpoint'));
  try {
    await write(cluster, count);
    if (workspace.hasGrants) inheritMaintenance(workspace, cluster);
    if (workspace.hasGrants) await defineServices(cluster);
    if (workspace.hasGrants) await registerThroughConsul(cluster);
    if (workspace.hasGrants) await startLastResort(cluster, registrant);
    if (workspace.hasGrants) await ruleOutCandidates(cluster);
    if (workspace.hasGrants) await electActive(workspace, cluster);
    if (workspace.hasGrants) await retryWithTokens(cluster, enableAccess(workspace, cluster));
    const hash = await cluster.waitForEqualHashes();
    if (count >= 100) {
      const file = join(scratch, 'golden.backup');
      rollcall(main, ['snapshot', 'save', file, '--endpoints', cluster.endpoints.join(',')]);
      workspace.backups['saved'] = await describeBackup(file);
      const packed = brotliCompressSync(readFileSync(file));
      writeFileSync(join(workspace.folder, 'saved.backup.br'), packed);
    }
    process.stdout.write(`${name}: ${count} registrations, hash ${hash}\n`);
  } finally {
    await cluster.stop('SIGTERM');
  }
  const dataDir = join(directory, 'n1');
  await saveDataDir(workspace, name, dataDir);
  return directory;
}

/** Level 9: a check with its newer fields, and a maintenance override that has an address. */
function inheritMaintenance({ main }: Workspace, cluster: ProcessCluster): void {
  const run = (line: string): void =>
    rollcall(main, [...line.split(' '), '--endpoints', cluster.endpoints.join(',')]);
  const instance = '--service checked --host 127.0.0.1 --port 1';
  const check = '--check https:/up --check-status 200,401 --check-body ok --check-tls-verify';
  run(`register ${instance} ${check} --id checked-0000000a`);
  run('maintenance on checked-0000000a');
  run('deregister checked-0000000a');
  run(`register ${instance} ${check} --id checked-0000000b`);
}

/** Level 11: selected copies, failover copies, reweighted instances and a deleted definition. */
async function defineServices({ endpoints }: ProcessCluster): Promise<void> {
  const endpoint = defined(endpoints[0], 'an endpoint');
  using registry = registryClient(endpoint);
  using client = definitionsClient(endpoint);
  for (const version of ['v1', 'v2', 'v3']) {
    const address = { host: '127.0.0.9', port: 8080, ports: { admin: 9090 } };
    const names = { service_name: 'shop', instance_id: `shop-${version}` };
    const instance = { ...names, ...address, version, weight: 7, ttl_ms: 3_600_000 };
    await rpc(registry, 'register', { instance }, TIMEOUT_MS);
  }
  const split = [
    { selector: { version: 'v2' }, percent: 10 },
    { selector: { version: 'v3' }, percent: 0 },
  ];
  const ports = [{ name: 'web', port: 80, target_name: 'admin' }];
  // Level 17.
  const policy = {
    protocol: 'grpc',
    timeout_ms: 2000,
    max_attempts: 5,
    ejection_failures: 2,
    ejection_ms: 30_000,
  };
  for (const definition of [
    { name: 'shop', split, call_policy: policy },
    { name: 'canary', selector: { version: 'v2' }, ports },
    { name: 'standby', failover: ['shop'], min_healthy: 2 },
    { name: 'deleted', selector: { services: ['shop'] }, call_policy: policy },
  ]) {
    const request = { definition, request_id: `golden-${definition.name}` };
    const written = await rpc(client, 'putDefinition', request, TIMEOUT_MS);
    if (definition.name !== 'deleted') continue;
    const removal = {
      name: 'deleted',
      version: written.definition?.version ?? 0,
      with_call_policy: true,
      force: true,
    };
    await rpc(client, 'deleteDefinition', { ...removal, request_id: 'golden' }, TIMEOUT_MS);
  }
}

/** Level 12: origins, reported checks in each status, and an agent in maintenance mode. */
async function registerThroughConsul({ nodes }: ProcessCluster): Promise<void> {
  const address = await listenerAddress(defined(nodes[0], 'a node').logFile, 'consul');
  const put = async (path: string, body?: object): Promise<void> => {
    const init = { method: 'PUT', body: JSON.stringify(body) };
    const response = await fetch(`http://${address}/v1/agent/${path}`, init);
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  };
  const Checks = ['up', 'db', 'disk'].map((CheckID) => ({
    CheckID,
    TTL: '1h',
    DeregisterCriticalServiceAfter: '2h',
  }));
  await put('service/register', { Name: 'Order_Api', Port: 8080, Weights: { Passing: 3 }, Checks });
  await put('service/register', { Name: 'worker' });
  // Level 19: an instance without a port in a service with a split.
  await put('service/register', { Name: 'shop', ID: 'shop-jobs' });
  await put('check/pass/up');
  await put('check/warn/db?note=slow');
  // Level 18: a stored node, and a report that changes only the output.
  await put('check/register', { Name: 'memory', TTL: '1h' });
  await put('check/fail/memory?note=low');
  await put('maintenance?enable=true&reason=golden');
  // Level 14: a flag that expires, because the agent has no instances in this namespace.
  await put(`maintenance?enable=true&ns=empty&reason=${encodeURIComponent(MARKED_TEXT)}`);
}

/** Level 20: the cluster's setting, a protected service with a last resort, and a rejection. */
async function startLastResort(
  { endpoints }: ProcessCluster,
  registry: ReturnType<typeof registryClient>,
): Promise<void> {
  using client = definitionsClient(defined(endpoints[0], 'an endpoint'));
  await rpc(client, 'setProtection', { last_resort_ms: 600_000 }, TIMEOUT_MS);
  const definition = { name: 'protected', protect: 'ON', last_resort_ms: 300_000 } as const;
  await rpc(client, 'putDefinition', { definition, force: true }, TIMEOUT_MS);
  const names = { service_name: 'protected', instance_id: 'protected-1' };
  const instance = { ...names, host: '127.0.0.1', port: 1, ttl_ms: 2000 };
  await rpc(registry, 'register', { instance, self_registered: true }, TIMEOUT_MS);
  await pollUntil(async () => (await rpc(client, 'getProtection', {})).last_resorts.length > 0, {
    what: 'a last resort',
  });
  // Level 21: the result of its probe.
  const explain = () => rpc(registry, 'explain', { instance_id: 'protected-1' });
  await pollUntil(async () => (await explain()).summary.includes('Its address'), {
    what: 'a probe',
  });
  const removal = { instance_id: 'protected-1', keep_last: true, request_id: 'golden-protected' };
  await rejects(rpc(registry, 'deregister', removal, TIMEOUT_MS), /protected/);
}

/** The lease and the standby of `run --single`. Both processes are killed, so their records stay. */
async function electActive({ main }: Workspace, { endpoints }: ProcessCluster): Promise<void> {
  const flags = `run --single --service elected --ttl-ms 1h --endpoints ${endpoints.join(',')}`;
  const command = [process.execPath, main, ...flags.split(' '), '--', 'sleep', '60'];
  using holder = new SpawnedProgram(command);
  await holder.prints('active, with fencing token');
  using standby = new SpawnedProgram(command);
  await standby.prints('standby: ');
  for (const candidate of [standby, holder]) candidate.killGroup('SIGKILL');
}

/** Enables access control with one grant of each kind. Returns the directory of the tokens. */
function enableAccess({ main, scratch }: Workspace, cluster: ProcessCluster): string {
  const token = (...args: string[]): void =>
    rollcall(main, ['token', ...args, '--endpoints', cluster.endpoints.join(',')]);
  token('create', '--name', 'anyone', '--network', 'any', '--allow', 'all:*');
  token('create', '--name', 'resolvers', '--network', '10.53.0.0/16', '--allow', 'dns:*');
  token('create', '--name', 'nightly', '--certificate', '--allow', 'backup:*');
  token('create', '--name', 'ann', '--certificate', '--allow', 'read:*', '--expires', '10y');
  const out = mkdtempSync(join(scratch, 'tokens-'));
  token('create', '--name', 'ci', '--allow', 'register:golden/*', '--out', join(out, 'ci'));
  token('bootstrap', '--out', join(out, 'admin'));
  return out;
}

/**
 * Creates deduplication entries for writes that were denied for one token and allowed for another.
 */
async function retryWithTokens({ endpoints }: ProcessCluster, tokens: string): Promise<void> {
  const endpoint = defined(endpoints[0], 'an endpoint');
  const request = { namespace: 'default', instance_id: 'instance-3', request_id: 'golden-token' };
  for (const name of ['ci', 'admin']) {
    setTokenFor(endpoints, readFileSync(join(tokens, name), 'utf8').trim());
    const client = registryClient(endpoint);
    const done = rpc(client, 'deregister', request, TIMEOUT_MS);
    const isDone = await done.then(
      () => true,
      () => false,
    );
    client.close();
    if (isDone !== (name === 'admin'))
      throw new Error(`${name} was ${isDone ? 'allowed' : 'denied'}`);
  }
}

function rollcall(main: string, args: readonly string[]): void {
  const { status, stderr } = spawnSync(process.execPath, [main, ...args], { encoding: 'utf8' });
  if (status !== 0) throw new Error(`rollcall ${args.join(' ')} ended with ${status}: ${stderr}`);
}

/** Saves the data directories in transient states that a process does not normally leave behind. */
async function saveRareDirs(workspace: Workspace, stopped: string, recovered: string) {
  const marked = copyOf(workspace, 'to-mark', stopped);
  await makeFailedDiskDir(marked);
  await saveDataDir(workspace, 'marked', marked);
  const givenUp = copyOf(workspace, 'given-up', stopped);
  await makeQuarantinedDir(givenUp);
  savePacked(workspace, 'given-up', givenUp);
  workspace.givenUp['given-up'] = {
    identity: defined(await readIdentity(givenUp), 'the identity'),
    former: await describeDataDir(join(givenUp, 'damaged-log')),
  };
  const entering = copyOf(workspace, 'entering', recovered);
  makeInterruptedDir(entering);
  savePacked(workspace, 'entering', entering);
  workspace.entering['entering'] = defined(workspace.dataDirs['recovered'], 'it was kept');
  await saveDataDir(workspace, 'returned', join(await runRejoin(workspace), 'n1'));
}

async function runRejoin({ main, scratch }: Workspace): Promise<string> {
  const directory = join(scratch, 'returned');
  const cluster = await ProcessCluster.start({ main, directory, startWithinMs: 60_000 });
  try {
    await write(cluster, 40);
    await loseLogAndRejoin(cluster);
    await cluster.waitForEqualHashes();
  } finally {
    await cluster.stop('SIGTERM');
  }
  return directory;
}

async function writeTail(workspace: Workspace): Promise<void> {
  const { main, scratch } = workspace;
  const directory = join(scratch, 'tail');
  await using cluster = await ProcessCluster.start({ main, directory, startWithinMs: 60_000 });
  await write(cluster, 40);
  await saveDataDir(workspace, 'tail', await stopWithUncommittedTail(cluster));
}

/** Writes the files that only the current build can produce. */
async function writeThisFormat(
  workspace: Workspace,
  stopped: string,
): Promise<Readonly<Record<string, string>>> {
  const { main, scratch } = workspace;
  const trimmed = await runCluster(workspace, 'trimmed', 300);
  const restored = join(scratch, 'restored');
  const nodeFlags = ['--node-id', 'n1', '--data-dir', restored];
  const listen = ['--listen-client', '127.0.0.1:7400', '--listen-peer', '127.0.0.1:7401'];
  rollcall(main, ['snapshot', 'restore', join(scratch, 'golden.backup'), ...nodeFlags, ...listen]);
  await saveDataDir(workspace, 'restored', restored);
  const survivor = join(trimmed, 'n2');
  rollcall(main, ['recover', '--data-dir', survivor, '--yes-i-accept-data-loss']);
  await saveDataDir(workspace, 'recovered', survivor);
  const sealed = join(scratch, 'sealed');
  await makeSealedDir(sealed);
  await saveDataDir(workspace, 'sealed', sealed);
  await saveRareDirs(workspace, join(stopped, 'n1'), survivor);
  return samplesInHex();
}

/** Resolves with the samples. For another commit's build, writes only its data directory. */
async function writeFiles(
  workspace: Workspace,
  { main, onlySamples, onlyTail }: Options,
): Promise<Readonly<Record<string, string>>> {
  if (onlySamples) return samplesInHex();
  if (onlyTail) {
    await writeTail(workspace);
    return {};
  }
  const stopped = await runCluster(workspace, 'stopped', 40);
  return main === undefined ? writeThisFormat(workspace, stopped) : {};
}

async function writeGolden(options: Options): Promise<void> {
  const { name, main } = options;
  const root = repositoryRoot();
  const folder = join(root, 'test/integration/golden', name);
  if (existsSync(folder)) throw new Error(`${folder} exists: golden files are never rewritten`);
  const program = main ?? join(root, 'dist/cli/main.js');
  const commit = execFileSync('git', ['rev-parse', '--short=7', 'HEAD'], {
    cwd: dirname(program),
    encoding: 'utf8',
  }).trim();
  const scratch = mkdtempSync(join(tmpdir(), 'rollcall-golden-'));
  const descriptions = { dataDirs: {}, givenUp: {}, entering: {}, backups: {} };
  const hasGrants = main === undefined;
  const workspace: Workspace = { main: program, hasGrants, folder, scratch, ...descriptions };
  mkdirSync(folder);
  try {
    const encoded = await writeFiles(workspace, options);
    const manifest: GoldenManifest = { writtenBy: commit, ...descriptions, samples: encoded };
    const manifestFile = join(folder, 'book.json');
    writeFileSync(manifestFile, `${JSON.stringify(manifest, undefined, 2)}\n`);
    execFileSync('npx', ['biome', 'format', '--write', manifestFile], { cwd: root });
  } catch (error) {
    rmSync(folder, { recursive: true });
    throw error;
  } finally {
    rmSync(scratch, { recursive: true });
  }
  process.stdout.write(`written: ${folder}\n`);
}

interface Options {
  readonly name: string;
  readonly main?: string;
  readonly onlySamples?: boolean;
  readonly onlyTail?: boolean;
}

await new Command('npm run suite -- golden')
  .description(
    'writes golden files of a build into test/integration/golden/NAME, which must not exist',
  )
  .requiredOption('--name <name>', 'v2, v3, … for this build, or the commit hash for another build')
  .option('--main <path>', 'dist/cli/main.js of another build; writes only its data-dir')
  .option('--only-samples', 'write only the small format samples')
  .option('--only-tail', 'write only a data-dir whose log ends with uncommitted entries')
  .action((options: Options) => writeGolden(options))
  .parseAsync();
