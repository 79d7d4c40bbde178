// npm run suite -- release: follows docs/development/releasing.md in a clone of the last commit, with
// registries on loopback. Users in empty directories then follow the release's INSTALL.md.
// --quick has only the Python client.
import { readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { aroundAll, expect, type TestContext } from 'vitest';
import { stringify } from 'yaml';
import { FIELD_NAMES } from '../../../../packaging/release/addresses.ts';
import { withAddresses } from '../../../../packaging/release/manual.ts';
import { tempDir } from '../../../support/disposable.ts';
import { freeAddress, freeBasePort } from '../../../support/free-ports.ts';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { installKubernetes, KubernetesCluster } from '../../../support/kubernetes.ts';
import { print } from '../../../support/print.ts';
import { REGISTER_AND_WATCH } from '../../../support/register-and-watch.ts';
import { compiled, repositoryRoot } from '../../../support/repository-root.ts';
import { FULL, isQuick, scenario } from '../../../support/scenario.ts';
import { codeBlock } from '../../interop/clients/code-block.ts';
import { build } from '../../interop/install.ts';
import { findEngine } from '../../operations/compose/engine.ts';
import { deployWithRollcall } from '../../operations/compose/readme-example.ts';
import { whyNoStack } from '../../operations/compose/stock-images.ts';
import { checkLinkedFiles } from '../install/contents.ts';
import { REGISTER_HINT, withCluster } from '../install/dev-cluster.ts';
import { checkExports } from '../install/exports.ts';
import { ownerCheckout } from './checkout.ts';
import { goEnvironment, useGo, useMaven, usePython } from './libraries.ts';
import { Registries } from './registries.ts';
import { Terminal } from './terminal.ts';

const engine = findEngine();
const RELEASED_FIELDS = FIELD_NAMES.filter((field) => field !== 'npm_scope');
const PARTS = isQuick() ? ' python' : '';
const PUBLISH = commandsOf('hosting', 'publish') + PARTS;

let home: string;
let publisher: Terminal;
let fields: Readonly<Record<string, string>>;
let version: string;
let endpoint: string;

const artifact = (name: string): string => join(publisher.directory, 'build/release', name);
const instructions = (text: string): string => codeBlock(artifact('INSTALL.md'), text);
const newUser = (name: string, env: NodeJS.ProcessEnv = {}): Terminal =>
  new Terminal(join(home, 'users', name), { ROLLCALL_ENDPOINTS: endpoint, ...env });
const pathWith = (directory: string): string => [directory, process.env['PATH']].join(delimiter);

async function startOtherRegistries(registries: Registries): Promise<Record<string, string>> {
  const key = await publisher.run(`mkdir -m 700 "$GNUPGHOME"
    gpg --batch --passphrase '' --quick-generate-key release@company.test ed25519`);
  const files = await registries.startFileServer();
  // An earlier version, which must stay listed.
  await publisher.run(
    `echo v0.0.1 | curl -fsSn -T - ${files['files']}/go/rollcall.local/rollcall/@v/list`,
  );
  return {
    ...files,
    ...(await registries.startNpm()),
    ...(engine.kind === 'engine' && (await registries.startImageRegistry())),
    maven_group: 'test.company',
    signing_key: /[\dA-F]{40}/.exec(key)?.[0] ?? '',
  };
}

aroundAll(async (runScenarios) => {
  using temp = tempDir('release');
  home = temp.path;
  using registries = new Registries(join(home, 'registries'));
  const owner = await ownerCheckout(home);
  publisher = new Terminal(owner.directory, registries.credentials);
  // Every field is replaced, because this checkout may have real addresses.
  fields = {
    ...Object.fromEntries(RELEASED_FIELDS.map((field) => [field, 'none'])),
    repository: 'https://git.company.test/rollcall.git',
    ...(await registries.startPypi()),
    ...(!isQuick() && (await startOtherRegistries(registries))),
  };
  owner.write('packaging/release.yaml', stringify(fields));
  await publisher.run(commandsOf('hosting', 'set the version'));
  print(await owner.run(commandsOf('hosting', 'build') + PARTS));
  ({ version } = JSON.parse(readFileSync(artifact('release.json'), 'utf8')));
  // The second run must continue after the parts that the first has published.
  if (!isQuick())
    await expect(publisher.run(`TWINE_PASSWORD=wrong ${PUBLISH}`)).rejects.toThrow('403');
  print(await publisher.run(PUBLISH));
  const use = (address: string): Promise<void> => {
    endpoint = address;
    return runScenarios();
  };
  await withCluster(repositoryRoot(), use, ['--nodes=1', `--data-dir=${home}/data`]);
});

/** Runs instructions that end with `rollcall dev`, and uses the `rollcall` of `PATH` on that cluster. */
async function useServer(name: string, commands: string, PATH: string): Promise<string> {
  const port = await freeBasePort();
  const env = { PATH, ROLLCALL_ENDPOINTS: `127.0.0.1:${port}` };
  const user = newUser(name, env);
  const lines = commands.trim().split('\n');
  await user.run(lines.slice(0, -1).join('\n'));
  using dev = user.start(`${lines.at(-1)} --base-port=${port}`);
  try {
    await dev.until('the cluster to accept writes', () => REGISTER_HINT.test(dev.output), 180_000);
    await build(user.directory, REGISTER_AND_WATCH, env);
  } finally {
    dev.killTree();
  }
  expect(await user.run('rollcall --version')).toBe(`${version}\n`);
  return `rollcall ${version}`;
}

scenario(
  'server package',
  async () => {
    const path = pathWith(join(home, 'users/npm/node_modules/.bin'));
    const summary = await useServer('npm', instructions('npx rollcall dev'), path);
    expect(await newUser('npm').run('npm outdated --loglevel=http')).toContain(
      `${fields['npm']}/rollcall `,
    );
    return summary;
  },
  FULL,
);

scenario(
  'Linux archive',
  async () => {
    // The system's programs, without Node.
    await newUser('linux').run('mkdir bin; ln -s /usr/bin/* bin; rm -f bin/node bin/nodejs');
    const commands = instructions('-linux-').replaceAll('x64', process.arch);
    return useServer('linux', commands, join(home, 'users/linux/bin'));
  },
  FULL,
);

scenario(
  'Node SDK',
  async () => {
    const user = newUser('sdk');
    await user.run(instructions('rollcall-client@'));
    await checkExports(user.directory, 'rollcall-client', endpoint);
    const about = await user.run(
      `npm view --registry ${fields['npm']} rollcall-client repository.url`,
    );
    expect(about).toContain(`git+${fields['repository']}`);
    return 'its exports and types';
  },
  FULL,
);

scenario('Python client', () => usePython(newUser('python'), instructions('pip install')));
scenario(
  'Go module',
  async () => {
    const user = newUser('go', goEnvironment());
    const summary = await useGo(user, instructions('go get'), `v0.0.1 v${version}`);
    // Another module, while the file server is unreachable.
    const settings = instructions('go get').replace(/^go get.*/m, '');
    await user.run(`export GOENV=$PWD/away GOPATH=$PWD/path
      ${settings.replace(fields['files'] ?? '', `http://${await freeAddress()}`)}
      go list -m -versions google.golang.org/grpc`);
    return summary;
  },
  FULL,
);
scenario(
  'Maven artifacts',
  () => useMaven(newUser('java'), instructions('<repository>') + instructions('<dependency>')),
  FULL,
);

scenario(
  'a file server alone',
  async () => {
    const user = newUser('files');
    const page = readFileSync(join(repositoryRoot(), 'docs/install.md'), 'utf8');
    const addresses = { files: fields['files'] ?? '' };
    user.write('INSTALL.md', withAddresses(page, { addresses, version }));
    const block = (text: string): string => codeBlock(join(user.directory, 'INSTALL.md'), text);
    await useServer('files', block('npx'), pathWith(join(user.directory, 'node_modules/.bin')));
    await user.run(block('@grpc/grpc-js'));
    await checkExports(user.directory, 'rollcall-client', endpoint);
    const helm = block('helm install').replace(
      'helm install',
      `${installKubernetes().helm} template`,
    );
    // Without an engine, the release has no image, and the page says to name one.
    const image = engine.kind === 'engine' ? '' : '--set image.repository=company.test/rollcall';
    expect(await user.run(`${helm.trim()} ${image}`)).toContain('kind: StatefulSet');
    if (engine.kind === 'engine')
      expect(await user.run(block('docker load'))).toContain(`rollcall:${version}`);
    return 'the packages, the chart and the image install from their files';
  },
  FULL,
);

async function composeUser({ skip }: TestContext): Promise<Terminal> {
  const reason = engine.kind === 'none' ? engine.reason : whyNoStack(engine);
  skip(reason !== undefined, reason);
  const project = 'rollcall-release-stack';
  const user = newUser('stack', { COMPOSE_PROJECT_NAME: project, ROLLCALL_NETWORK: project });
  const [unpack = ''] = instructions('rollcall-compose').split('\n');
  await user.run(unpack);
  return user;
}

scenario(
  'Compose stack',
  async (context) => {
    const user = await composeUser(context);
    checkLinkedFiles(join(user.directory, 'rollcall'));
    const image = `${fields['image']}:${version}`;
    await user.run(`docker image rm rollcall:${version}`);
    context.onTestFinished(async () => {
      await user.run(`docker image rm --force ${image}`);
    });
    context.onTestFinished(async () => {
      await user.run('docker compose down --volumes');
    });
    const summary = await deployWithRollcall({
      shell: (commands) => user.run(commands),
      define: (file) => user.write('compose.yaml', file),
    });
    expect(await user.run(`docker image inspect ${image}`)).toContain(
      'image.source": "https://git.company.test/',
    );
    const examples = ['compose', 'deployment'].map((name) => `examples/${name}/compose.yaml`);
    for (const file of ['cluster/compose/stack.yml', ...examples])
      expect(await user.run(`docker compose -f rollcall/${file} config`)).not.toMatch(
        /build:|pull_policy|:local/,
      );
    return summary;
  },
  FULL,
);

scenario(
  'Helm chart',
  async ({ skip }) => {
    skip(engine.kind === 'none', 'the chart needs an image, and no Docker engine is running');
    const tools = installKubernetes();
    const install = instructions('helm install').trim();
    const env = { PATH: pathWith(dirname(tools.helm)), HOME: join(home, 'users/helm') };
    {
      await using cluster = await KubernetesCluster.start(tools);
      await newUser('helm', { ...env, KUBECONFIG: cluster.kubeconfig }).run(`${install}
      ${install.replace('install rollcall', 'pull --untar')}`);
      expect(await cluster.kubectl(['get', 'statefulset/rollcall', '-o=wide'])).toContain(
        `${fields['image']}:${version}`,
      );
    }
    // A separate process, because the pods need private namespaces.
    const suite = `node ${compiled('test/suites.ts')} helm --only 'smoke test'`;
    print(
      await newUser('helm', { ROLLCALL_ENDPOINTS: undefined }).run(
        `HELM_CHART=$PWD/rollcall ${suite}`,
      ),
    );
    return 'installs without values, and its pods register and find an instance';
  },
  FULL,
);

scenario(
  'signatures, notices and bills of materials',
  async () => {
    const jar = `${fields['maven']}/test/company/rollcall-client/${version}/rollcall-client-${version}`;
    const user = newUser('gpg', { GNUPGHOME: join(home, 'users/gpg') });
    user.write(
      'rollcall.asc',
      await publisher.run(`gpg --export --armor ${fields['signing_key']}`),
    );
    await user.run(`chmod 700 .; curl -fsSO ${fields['files']}/${version}/SHA256SUMS`);
    const verify = instructions('gpg --verify');
    await user.run(verify);
    await expect(user.run(`echo >>SHA256SUMS\n${verify}`)).rejects.toThrow('BAD signature');
    for (const url of [`${jar}.pom`, `${jar}-sources.jar`])
      await publisher.run(
        `cd ~; curl -fsS -o signed ${url} -o signed.asc ${url}.asc; gpg --verify signed.asc signed`,
      );
    const contents = {
      'THIRD-PARTY-NOTICES.txt': ['\nzod@', '\npreact@', '\nfastify@', 'The LevelDB Authors'],
      [`rollcall-${version}.cdx.json`]: ['pkg:npm/undici@', 'pkg:npm/classic-level@', '/node@'],
      [`rollcall-client-${version}.jar.cdx.json`]: ['/protobuf-java@'],
      [`rollcall-client-${version}.pom`]: ['<scm>', '<name>', '<url>'],
      ...(engine.kind === 'engine' && {
        [`rollcall-image-${version}.cdx.json`]: ['pkg:deb/debian/libc6'],
      }),
    };
    for (const [name, expected] of Object.entries(contents)) {
      const text = await (await fetch(`${fields['files']}/${version}/${name}`)).text();
      expect(
        [...expected, 'vitest@'].filter((part) => text.includes(part)),
        name,
      ).toEqual(expected);
    }
    return `${Object.keys(contents).length} files`;
  },
  FULL,
);

scenario('one version', async () => {
  expect(version).toMatch(/^[\d.]+$/);
  expect(await publisher.run('git status --porcelain; git describe')).toBe(`v${version}\n`);
  const changelog = await publisher.run('git show @{upstream}:CHANGELOG.md');
  expect(changelog).not.toContain('[Unreleased]');
  await publisher.run('npx vitest run test/repo/versions.test.ts');
  return `npm version set ${version} everywhere`;
});

scenario('an unfilled file or an outdated build', async () => {
  const cases = [
    [
      `sed -i 's/^npm:.*/npm: ""/' packaging/release.yaml`,
      'git checkout .',
      'is not filled in: set npm,',
    ],
    [
      'sed -i s/git.company/git.other/ packaging/release.yaml',
      'git checkout .',
      'has changed since the build',
    ],
    ['git commit --allow-empty -m later', 'git reset HEAD~', 'from another commit'],
    ['echo >>build/release/LICENSE', 'cp LICENSE build/release', 'LICENSE: FAILED'],
    ['touch build/release/notes', 'rm build/release/notes', 'is not part of the build'],
  ] as const;
  for (const [change, undo, error] of cases) {
    await expect(publisher.run(`${change}; ${PUBLISH}`)).rejects.toThrow(error);
    await publisher.run(undo);
  }
  return `${cases.length} cases are rejected`;
});

scenario(
  'a second build of a published version',
  async () => {
    const again = 'npm run release go; npm run release:publish go';
    await expect(publisher.run(again)).rejects.toThrow('exists with other content');
    return 'is rejected';
  },
  FULL,
);
