// Real registry servers on loopback, which need a password for uploads.
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { homedir, userInfo } from 'node:os';
import { dirname, join } from 'node:path';
import { freeAddress } from '../../../support/free-ports.ts';
import { runTool } from '../../../support/kubernetes.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { build, cached, pipInstall } from '../../interop/install.ts';

export const [USER, PASSWORD] = ['publisher', 'a-test-password'];
/** PASSWORD, in the only form that the image registry accepts. */
const BCRYPT = '$2b$04$abcdefghijklmnopqrstuuewcnnNx3QMol/Kdem77VL0LFH8y4igy';

/** Each `start` method resolves with its fields of release.yaml. */
type Fields = Promise<Readonly<Record<string, string>>>;

export class Registries implements Disposable {
  readonly #directory: string;
  readonly #passwords: string;
  readonly #servers: SpawnedProgram[] = [];

  constructor(directory: string) {
    this.#directory = directory;
    const hash = createHash('sha1').update(PASSWORD).digest('base64');
    this.#passwords = this.#write('htpasswd', `${USER}:{SHA}${hash}\n`);
  }

  /** The publisher's environment, with a home directory that has only these credentials. */
  get credentials(): NodeJS.ProcessEnv {
    const HOME = this.#directory;
    return {
      HOME,
      GNUPGHOME: join(HOME, '.gnupg'),
      npm_config_userconfig: join(HOME, '.npmrc'),
      MAVEN_OPTS: `-Duser.home=${HOME} -Dmaven.repo.local=${homedir()}/.m2/repository`,
      TWINE_USERNAME: USER,
      TWINE_PASSWORD: PASSWORD,
    };
  }

  async startNpm(): Fields {
    const tool = await cached('verdaccio-6.2.4', (cwd) =>
      build(cwd, [
        'npm',
        'install',
        '--prefix=.',
        '--no-audit',
        '--ignore-scripts',
        'verdaccio@6.10.4',
      ]),
    );
    const address = await freeAddress();
    const config = {
      storage: 'npm',
      listen: address,
      auth: { htpasswd: { file: this.#passwords } },
      uplinks: {
        public: {
          url: (await runTool(['npm', 'config', 'get', 'registry'])).trim(),
          timeout: '3m',
          max_fails: 100,
        },
      },
      packages: {
        'rollcall*': { access: '$all', publish: USER },
        '@acme/*': { access: '$all', publish: USER },
        '**': { access: '$all', proxy: 'public' },
      },
      log: { type: 'stdout', level: 'warn' },
    };
    this.#write('.npmrc', `//${address}/:_auth=${btoa(`${USER}:${PASSWORD}`)}\n`);
    const file = this.#write('verdaccio.yaml', JSON.stringify(config));
    await this.#start(address, [join(tool, 'node_modules/.bin/verdaccio'), '--config', file]);
    return { npm: `http://${address}` };
  }

  async startPypi(): Fields {
    const tool = await cached('pypiserver-2.4.3', (cwd) =>
      pipInstall(cwd, 'pypiserver[passlib]==2.4.3'),
    );
    const address = await freeAddress();
    const packages = join(this.#directory, 'pypi');
    mkdirSync(packages);
    const flags = [
      '--interface=127.0.0.1',
      `--port=${address.split(':')[1]}`,
      `--passwords=${this.#passwords}`,
    ];
    await this.#start(address, [
      join(tool, 'bin/python'),
      '-m',
      'pypiserver',
      'run',
      ...flags,
      packages,
    ]);
    return { pypi: `http://${address}/`, pypi_index: `http://${address}/simple/` };
  }

  async startFileServer(): Fields {
    const address = await freeAddress();
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (name) => `${name}_temp_path ${name};`,
    );
    const file = this.#write(
      'nginx.conf',
      `daemon off; user ${userInfo().username}; pid nginx.pid; events {}
      http { access_log off; ${temporary.join(' ')}
        server { listen ${address}; root files; client_max_body_size 0;
          location / { dav_methods PUT; create_full_put_path on;
            limit_except GET { auth_basic uploads; auth_basic_user_file htpasswd; } } } }`,
    );
    this.#write('.netrc', `machine 127.0.0.1 login ${USER} password ${PASSWORD}\n`);
    const server = `<id>rollcall</id><username>${USER}</username><password>${PASSWORD}</password>`;
    this.#write(
      '.m2/settings.xml',
      `<settings><servers><server>${server}</server></servers></settings>`,
    );
    await this.#start(address, ['nginx', '-p', this.#directory, '-e', 'stderr', '-c', file]);
    return { files: `http://${address}/rollcall`, maven: `http://${address}/maven` };
  }

  /** With `isPrivate`, every request needs the password. Otherwise none does. */
  async startImageRegistry(isPrivate = false): Fields {
    const addr = await freeAddress();
    const storage = { filesystem: { rootdirectory: join(this.#directory, 'images') } };
    const htpasswd = { realm: 'images', path: this.#write('bcrypt', `${USER}:${BCRYPT}\n`) };
    const log = { level: 'error', accesslog: { disabled: true } };
    const auth = isPrivate ? { htpasswd } : undefined;
    const file = this.#write(
      'distribution.yaml',
      JSON.stringify({ version: '0.1', storage, log, auth, http: { addr } }),
    );
    await this.#start(addr, ['docker-registry', 'serve', file]);
    return { image: `${addr}/platform/rollcall`, charts: `oci://${addr}/charts` };
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server[Symbol.dispose]();
  }

  #write(name: string, content: string): string {
    const path = join(this.#directory, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content, { mode: 0o600 });
    return path;
  }

  async #start(address: string, command: readonly string[]): Promise<void> {
    const server = new SpawnedProgram(command, { cwd: this.#directory });
    this.#servers.push(server);
    const responds = (): Promise<boolean> =>
      fetch(`http://${address}/`, { method: 'HEAD' }).then(
        () => true,
        () => false,
      );
    await server.until(`${command[0]} to listen`, responds, 180_000);
  }
}
