// npm run suite -- golden --name v2: writes the golden files of this build, or of another commit,
// into a new directory here. Existing ones are never rewritten: they represent users' data.
import { execFileSync } from 'node:child_process';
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
import { registryClient } from '../../support/grpc-client.ts';
import { ProcessCluster } from '../../support/process-cluster.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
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
import {
  type Build,
  defineServices,
  electActive,
  enableAccess,
  inheritMaintenance,
  registerThroughConsul,
  retryWithTokens,
  rollcall,
  startLastResort,
  write,
} from './writes.ts';

interface Workspace extends Build {
  /** False for builds that predate grants. */
  readonly hasGrants: boolean;
  /** The output directory. */
  readonly folder: string;
  readonly dataDirs: Record<string, DataDirDescription>;
  readonly backups: Record<string, BackupDescription>;
  readonly givenUp: Record<string, QuarantinedDir>;
  readonly entering: Record<string, DataDirDescription>;
}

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
