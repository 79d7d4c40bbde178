// npm run suite -- release-github: follows the hosting page's steps for GitHub, with the workflow's
// own commands. The tools are real, the registries are on loopback, and GitHub is a stand-in.
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { aroundAll, describe, expect } from 'vitest';
import { parse } from 'yaml';
import { image } from '../../../../packaging/release/containers.ts';
import { condaInstall } from '../../../support/conda.ts';
import { tempDir } from '../../../support/disposable.ts';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { scenario, stopAtFirstFailure } from '../../../support/scenario.ts';
import { codeBlock } from '../../interop/clients/code-block.ts';
import { findEngine } from '../../operations/compose/engine.ts';
import { withCluster } from '../install/dev-cluster.ts';
import { checkExports } from '../install/exports.ts';
import { ownerCheckout } from './checkout.ts';
import { goEnvironment, useGo, useMaven } from './libraries.ts';
import { PASSWORD, Registries, USER } from './registries.ts';
import {
  GitHub,
  LOGIN_TOKEN,
  ONE_TIME_PASSWORD,
  REPOSITORY,
  Servers,
  startNpmFront,
} from './stand-ins.ts';
import { Terminal } from './terminal.ts';

interface Job {
  readonly permissions: Readonly<Record<string, string>>;
  readonly steps: readonly { name?: string; run: string; env: Record<string, string> }[];
}

const trusted = new Set<string>();
let home: string;
let owner: Terminal;
let github: GitHub;
let npm: string;
/** The image registry's host and port. Undefined without a Docker engine. */
let images: string | undefined;
let endpoint: string;
let version: string;

const instructions = (text: string): string => codeBlock(join(home, 'users/INSTALL.md'), text);
const newUser = (name: string, env: NodeJS.ProcessEnv = {}): Terminal =>
  new Terminal(join(home, 'users', name), { ROLLCALL_ENDPOINTS: endpoint, ...env });

/** The environment of an account that knows only the servers of this test. */
const account = (name: string): NodeJS.ProcessEnv => ({
  HOME: join(home, name),
  DOCKER_CONFIG: join(home, name, '.docker'),
  npm_config_userconfig: join(home, name, '.npmrc'),
  npm_config_registry: npm,
  GH_CONFIG_DIR: join(home, 'gh'),
  GH_NO_UPDATE_NOTIFIER: '1',
  GH_TELEMETRY: 'false',
});

/** The value of a variable of the workflow. */
const evaluate = (value: string): string =>
  value
    .replace('ghcr.io', images ?? 'unused.invalid')
    .replace(/.*github\.actor.*/, USER)
    .replace(/.*github\.token.*/, PASSWORD)
    .replace(/.*secrets\.\w+ (?:\|\| '(.*)')?.*/, '$1');

/** Runs the named steps of the job `publish`, in a repository that has no secrets. */
async function runWorkflow(): Promise<void> {
  const file = readFileSync(join(owner.directory, '.github/workflows/release.yml'), 'utf8');
  const { permissions, steps }: Job = parse(file).jobs.publish;
  expect(permissions).toMatchObject({ contents: 'write', packages: 'write' });
  const runner = {
    ...account('runner'),
    GITHUB_ACTIONS: 'true',
    ACTIONS_ID_TOKEN_REQUEST_URL: `${github.url}/id-token`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: permissions['id-token'] === 'write' ? PASSWORD : '',
  };
  for (const step of steps.filter(({ name }) => name)) {
    const env = Object.fromEntries(Object.entries(step.env).map(([k, v]) => [k, evaluate(v)]));
    // For any host but github.com, gh reads this variable instead.
    const token = { GH_ENTERPRISE_TOKEN: env['GH_TOKEN'] };
    await new Terminal(owner.directory, { ...runner, ...env, ...token }).run(step.run);
  }
}

/** Runs commands on a terminal, and enters the one-time password for each of the two packages. */
async function withSecondFactor(commands: string): Promise<void> {
  const login = `${npm.replace('http:', '')}/:_authToken=${LOGIN_TOKEN}\n`;
  new Terminal(join(home, 'owner')).write('.npmrc', login);
  const env = { ...account('owner'), COMMANDS: commands, SHELL: '/bin/bash' };
  using shell = new Terminal(owner.directory, env).start('script -qec "$COMMANDS" /dev/null');
  for (const name of ['rollcall@', 'rollcall-client@']) {
    const asks = (): boolean => new RegExp(`${name}[^]*Enter OTP`).test(shell.output);
    await shell.until(`the prompt for ${name}`, asks, 180_000);
    shell.stdin.write(`${ONE_TIME_PASSWORD}\n`);
  }
  expect(await shell.exited(), shell.output).toBe(0);
}

async function setUp(runScenarios: () => Promise<void>): Promise<void> {
  using temp = tempDir('github');
  home = temp.path;
  using servers = new Servers();
  using registries = new Registries(join(home, 'registries'));
  owner = await ownerCheckout(home);
  github = new GitHub(join(home, 'origin.git'));
  await github.start(servers, join(home, 'gh.sock'));
  new Terminal(join(home, 'gh')).write('config.yml', `http_unix_socket: ${home}/gh.sock\n`);
  npm = await startNpmFront(servers, (await registries.startNpm())['npm'] ?? '', trusted);
  if (findEngine().kind === 'engine')
    images = (await registries.startImageRegistry(true))['image']?.split('/')[0];
  const file = commandsOf('hosting', 'release.yaml')
    .replaceAll(/^ +/gm, '')
    .replace('https://github.com', github.url)
    .replace('https://registry.npmjs.org', npm)
    .replace('local.rollcall', 'test.company')
    .replaceAll(/\S*ghcr\.io.*/g, (name) => (images ? name.replace('ghcr.io', images) : 'none'));
  for (const line of file.split('\n').filter((text) => text.includes('/')))
    expect(line).toMatch(/[ /]127\.0\.0\.1:/);
  owner.write('packaging/release.yaml', file);
  const use = (address: string): Promise<void> => {
    endpoint = address;
    return runScenarios();
  };
  await withCluster(repositoryRoot(), use, ['--nodes=1', `--data-dir=${home}/data`]);
}

describe('GitHub', () => {
  aroundAll(setUp);

  describe('owner', () => {
    stopAtFirstFailure();

    scenario('the first npm packages', async () => {
      const [build = '', publish = ''] = commandsOf('hosting', 'create the npm packages').split(
        '\n',
      );
      await owner.run(build);
      await withSecondFactor(publish);
      return 'are published with a second factor';
    });

    scenario('a tag that is not pushed', async () => {
      await owner.run(commandsOf('hosting', 'set the version').replace(/git push.*/, ''));
      await owner.run('npm run release');
      ({ version } = JSON.parse(await owner.run('cat build/release/release.json')));
      await expect(runWorkflow()).rejects.toThrow(`has no tag v${version}`);
      expect(github.release).toBeUndefined();
      await owner.run(commandsOf('hosting', 'set the version').replace(/[^]*(?=git push)/, ''));
      return 'creates no release';
    });

    scenario('the workflow', async () => {
      await expect(runWorkflow()).rejects.toThrow('ENEEDAUTH');
      expect(github.release).toHaveProperty('draft', true);
      // As after an interrupted upload.
      github.files.delete('LICENSE');
      trusted.add('@acme/rollcall').add('@acme/rollcall-client');
      await runWorkflow();
      expect(github.release).toMatchObject({ draft: false, prerelease: false });
      const built = readdirSync(join(owner.directory, 'build/release'));
      expect(new Set(github.files.keys())).toEqual(new Set(built));
      const page = `${github.url}/${REPOSITORY}/releases/download/v${version}/INSTALL.md`;
      expect(await newUser('.').run(`curl -fsSL ${page} | tee INSTALL.md`)).toContain('rollcall');
      return `keeps a draft until npm trusts it, and then publishes ${built.length} files`;
    });
  });

  scenario('the scoped packages and the Linux archive', async () => {
    const user = newUser('npm');
    const server = instructions('npx').replace(/dev\n$/, '--version');
    expect(await user.run(server)).toContain(`\n${version}\n`);
    await user.run(instructions('@grpc/grpc-js'));
    await checkExports(user.directory, 'rollcall-client', endpoint);
    expect(await user.run('npm outdated --loglevel=http')).toContain(`${npm}/@acme%2frollcall `);
    const archive = instructions('-linux-').replaceAll('x64', process.arch);
    expect(await user.run(archive.replace(/dev\n$/, '--version'))).toContain(`\n${version}\n`);
    return 'install under their usual names';
  });

  scenario('the image and the chart', async ({ skip }) => {
    skip(images === undefined, 'no Docker engine is running');
    const user = newUser('containers', account('runner'));
    const name = `${images}/acme/rollcall:${version}`;
    const helm = `${condaInstall('kubernetes-helm=4.2.0')}/helm template`;
    expect(await user.run(instructions('helm install').replace('helm install', helm))).toContain(
      name,
    );
    const output = await user.run(`${instructions('compose').split('\n')[0]}
      docker pull ${name}; docker image rm ${name} rollcall:${version}; cat rollcall/*.yml`);
    expect(output).toContain(`ROLLCALL_IMAGE:-${name}}`);
    return "are pushed with the workflow's token";
  });

  scenario('the wheel', async () => {
    const output = await newUser('python').run(`python3 -m venv venv; . venv/bin/activate
      ${instructions('pip install')}
      python -c 'from rollcall_client import Client'`);
    expect(output).toContain(`rollcall-client-${version}`);
    return 'installs from its URL';
  });

  scenario('the Go module', () => {
    const user = newUser('go', { ...goEnvironment(), HOME: join(home, 'users/go') });
    return useGo(user, instructions('go get'), `v${version}`);
  });

  scenario('the jars', async () => {
    const user = newUser('java', { MAVEN_OPTS: '-Dmaven.repo.local=repository' });
    await user.run(instructions('install-file'));
    return useMaven(user, instructions('<dependency>'), { hasSources: false });
  });

  scenario('a second build of the version', async () => {
    await owner.run('npm run release go');
    const env = { ...account('runner'), GH_ENTERPRISE_TOKEN: PASSWORD };
    const again = new Terminal(owner.directory, env).run('npm run release:publish go');
    await expect(again).rejects.toThrow('exists with other content');
    return 'is rejected';
  });

  scenario('release:publish on a terminal', async () => {
    await owner.run(`sed -i 's/^files:.*/files: none/' packaging/release.yaml; git commit -am npm
      npm version patch; npm run release npm`);
    await withSecondFactor('npm run release:publish npm');
    return 'lets npm ask for the second factor';
  });
});

/** Writes an empty image for `architecture`, in the format of `docker save`. */
async function saveImage(user: Terminal, architecture: string, tag: string): Promise<void> {
  const layer = '\0'.repeat(1024);
  const diffs = [`sha256:${createHash('sha256').update(layer).digest('hex')}`];
  const config = {
    architecture,
    os: 'linux',
    config: {},
    rootfs: { type: 'layers', diff_ids: diffs },
  };
  user.write('layer', layer);
  user.write('config', JSON.stringify(config));
  user.write(
    'manifest.json',
    JSON.stringify([{ Config: 'config', RepoTags: [tag], Layers: ['layer'] }]),
  );
  await user.run(`tar -cf rollcall-image-${architecture}.tar layer config manifest.json`);
}

scenario('image architectures', async ({ skip }) => {
  skip(findEngine().kind === 'none', 'no Docker engine is running');
  using temp = tempDir('architectures');
  using registries = new Registries(temp.path);
  const { image: address = '' } = await registries.startImageRegistry();
  const user = new Terminal(temp.path);
  const native = await user.run('docker version --format={{.Server.Arch}}');
  const architectures = native.trim() === 'arm64' ? ['amd64', 'arm64'] : ['arm64', 'amd64'];
  // The first release has only the foreign architecture, and the second has both.
  for (const architecture of architectures) {
    const [tag, name] = ['rollcall:0.0.0-empty', `${address}:0.0.0-empty`];
    await saveImage(user, architecture, tag);
    const record = { version: '0.0.0-empty', commit: '', time: '', addresses: {}, parts: [] };
    image.publish?.({ ...record, output: temp.path, scratch: temp.path }, address);
    const pulled = await user.run(`docker pull ${name}; docker image inspect ${name}
        docker image rm ${name} ${tag}`);
    expect(pulled).toContain(`"Architecture": "${architecture}"`);
  }
  const index = await user.run(`docker manifest inspect --insecure ${address}:0.0.0-empty`);
  expect(index.match(/"architecture"/g)).toHaveLength(2);
  return 'a foreign image can be pulled, and two form an index';
});
