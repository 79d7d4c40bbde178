// A Docker engine or a Podman service that only this suite uses. It needs the private namespaces.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../../../src/shared/lib/assert.ts';
import { type EngineCli, IMAGE } from '../../../support/docker/image.ts';
import { run } from '../../../support/harness/environments/command.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { isIsolated } from '../tools/namespaces.ts';
import { podmanDirectory } from './isolation.ts';

export const HOST = '192.0.2.1';
/** The options of `run` for a HEALTHCHECK that fails while the file /down exists. */
export const CHECKED = [
  '--health-cmd=test ! -e /down || { echo is down; exit 1; }',
  '--health-interval=1s',
  '--health-retries=1',
];
export const DRAINED = ['--stop-signal=SIGCONT', '-l', 'rollcall.stop-signal=SIGTERM'];
/** Podman needs a signature policy. This one allows only imports of local archives. */
const IMAGE_POLICY = {
  default: [{ type: 'reject' }],
  transports: { tarball: { '': [{ type: 'insecureAcceptAnything' }] } },
};
const COMMAND_TIMEOUT_MS = 300_000;

/** Hides the sockets of the host's own engine. The engines' files end with the namespaces. */
export async function prepareHost(): Promise<void> {
  assert(isIsolated, 'the suite runs in private namespaces');
  await run('mount', ['-t', 'tmpfs', 'tmpfs', '/run']);
  await run('ip', ['address', 'add', `${HOST}/32`, 'dev', 'lo']);
}

export class PrivateEngine {
  readonly kind: 'docker' | 'podman';
  readonly socket: string;
  readonly #directory: string;
  #daemon: SpawnedProgram | undefined;

  constructor(kind: 'docker' | 'podman') {
    this.kind = kind;
    this.#directory = `/run/test-${kind}`;
    this.socket = join(this.#directory, 'socket');
  }

  /** Docker's command line, for both engines. */
  readonly cli: EngineCli = async (...args) =>
    (await run('docker', ['-H', `unix://${this.socket}`, ...args], '', COMMAND_TIMEOUT_MS)).trim();

  /** Podman's own command line. */
  get podman(): readonly string[] {
    const bin = podmanDirectory();
    const settings = [
      `PATH=${bin}:${process.env['PATH']}`,
      `HOME=${this.#directory}`,
      `CONTAINERS_CONF_OVERRIDE=${this.#directory}/config`,
    ];
    return ['env', ...settings, 'podman', `--root=${this.#directory}/data`, '--storage-driver=vfs'];
  }

  async start(): Promise<void> {
    const [directory, url] = [this.#directory, `unix://${this.socket}`];
    const docker = {
      'data-root': `${directory}/data`,
      'storage-driver': 'vfs',
      'live-restore': true,
      hosts: [url],
    };
    const podman = `[containers]\ndefault_ulimits = []\n[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "file"\nruntime = "runc"\n[network]\nfirewall_driver = "iptables"\nnetwork_config_dir = "${directory}/networks"\n`;
    mkdirSync(`${directory}/.config/containers`, { recursive: true });
    writeFileSync(`${directory}/.config/containers/policy.json`, JSON.stringify(IMAGE_POLICY));
    writeFileSync(`${directory}/config`, this.kind === 'docker' ? JSON.stringify(docker) : podman);
    this.#daemon = new SpawnedProgram(
      this.kind === 'docker'
        ? ['dockerd', `--config-file=${directory}/config`]
        : [...this.podman, 'system', 'service', '--time=0', url],
    );
    await this.#daemon.until(`${this.kind} to start`, async () => Boolean(await this.cli('ps')));
  }

  /** The containers keep running. */
  async stop(): Promise<void> {
    this.#daemon?.kill('SIGTERM');
    await this.#daemon?.exited();
  }

  /** Starts a container of the service, and returns its id. */
  run(service: string, ...options: readonly string[]): Promise<string> {
    return this.cli('run', '-d', '-l', `rollcall.service=${service}`, ...options, IMAGE);
  }

  inspect(id: string, template: string): Promise<string> {
    return this.cli('inspect', '-f', `{{${template}}}`, id);
  }

  async publishedAddress(id: string): Promise<string> {
    return `${HOST}:${/0\.0\.0\.0:(\d+)/.exec(await this.cli('port', id, '8080'))?.[1]}`;
  }

  async removeAll(): Promise<void> {
    const ids = (await this.cli('ps', '-aq')).match(/\w+/g);
    if (ids) await this.cli('rm', '-f', ...ids);
  }
}
