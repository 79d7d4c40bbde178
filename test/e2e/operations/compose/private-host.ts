// A Docker host that a test can reboot: the `dockerd` of PATH in private namespaces. Its processes,
// networks, mounts and /run end with the namespaces, and only its data directory stays.
import { writeFileSync } from 'node:fs';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { run } from '../../../support/harness/environments/command.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { ISOLATION } from '../../interop/tools/namespaces.ts';

/** Each line of input restarts the engine, and the end of the input ends the host. */
const INIT = `mount -t tmpfs tmpfs /run || exit
while :; do dockerd --config-file="$0" & read -r || exit; kill $!; wait $!; done`;

export class PrivateHost {
  /** The value for DOCKER_HOST. */
  readonly url: string;
  readonly #configFile: string;
  #init: SpawnedProgram | undefined;

  constructor(directory: string) {
    this.url = `unix://${directory}/socket`;
    this.#configFile = `${directory}/daemon.json`;
    const hosts = [this.url, 'unix:///var/run/docker.sock'];
    writeFileSync(this.#configFile, JSON.stringify({ 'data-root': `${directory}/data`, hosts }));
  }

  /** Resolves with the engine's version. */
  async boot(): Promise<string> {
    this.#init = new SpawnedProgram([...ISOLATION, 'bash', '-c', INIT, this.#configFile]);
    await this.#untilListening(this.#init);
    return (await run('docker', ['-H', this.url, 'version', '-f', '{{.Server.Version}}'])).trim();
  }

  /** The engine stops its containers, and starts those that have a restart policy. */
  restartEngine(): Promise<void> {
    const init = defined(this.#init, 'the host is running');
    init.stdin.write('\n');
    return this.#untilListening(init);
  }

  /** The kernel sends SIGKILL to the engine and to all containers. */
  async powerOff(): Promise<void> {
    const init = this.#init;
    this.#init = undefined;
    init?.stdin.end();
    await init?.exited();
  }

  #untilListening(init: SpawnedProgram): Promise<void> {
    init.output = '';
    return init.until('the engine to start', () => init.count('API listen on') > 1, 180_000);
  }
}
