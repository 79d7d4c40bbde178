// Three containers that run systemd, and an operator's shell. They share a network, and a clock that
// libfaketime shifts. `ssh` is a stand-in that enters a container.
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { tempDir } from '../../../support/disposable.ts';
import { shellWord } from '../../../../src/shared/text/printable.ts';
import { runCommands } from '../../../support/harness/runbook.ts';
import { until } from '../../../support/poll.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { ARCHIVE_DIRECTORY } from './isolation.ts';

export const HOSTS = [1, 2, 3];

export const cgroupMount = (): string | undefined =>
  /^\S+ (\S+) cgroup2 rw/m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1];

const fakeClock = (directory: string): string =>
  `'LD_PRELOAD=/usr/$LIB/faketime/libfaketimeMT.so.1' FAKETIME_TIMESTAMP_FILE=${directory}/clock FAKETIME_CACHE_DURATION=1 FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1`;

export class Hosts {
  readonly #temp = tempDir('systemd');
  readonly #shared = join(this.#temp.path, 'shared');
  readonly #containers: SpawnedProgram[] = [];
  /** Below the suite's own, so that its limits still apply. */
  readonly #cgroup = join(
    cgroupMount() ?? '',
    /^0::(.*)/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1] ?? '',
    basename(this.#temp.path),
  );

  async boot(): Promise<void> {
    const { path } = this.#temp;
    mkdirSync(this.#shared);
    this.setDay(0);
    await this.run(`ln -s ${ARCHIVE_DIRECTORY}/* . && tar -xzf rollcall-*.tar.gz`);
    const ssh = `#!/bin/sh
      pid=$(cat "${this.#cgroup}/\${1#root@}/init.scope/cgroup.procs") || exit 255
      exec env -i nsenter --all --target "$pid" env PATH=/usr/local/bin:/usr/sbin:/usr/bin ${fakeClock('/shared')} sh -c "$2"`;
    writeFileSync(join(path, 'bin/ssh'), ssh, { mode: 0o755 });
    for (const host of HOSTS) {
      const cgroup = join(this.#cgroup, `10.0.0.${host}`);
      const script = join(repositoryRoot(), 'test/e2e/operations/systemd/host.sh');
      const container = new SpawnedProgram([
        'sh',
        '-ec',
        `ip address add 10.0.0.${host}/24 dev lo
        mkdir -p ${cgroup}
        exec unshare --pid --fork --kill-child sh -ec 'echo 0 >${cgroup}/cgroup.procs
          exec unshare --mount-proc --cgroup --uts --ipc bash ${script} ${path}/root ${this.#shared}'`,
      ]);
      this.#containers.push(container);
      const isUp = (): Promise<boolean> =>
        this.on(host, 'systemctl is-active multi-user.target').then(Boolean, () => false);
      await until('systemd to boot', async () => container.output !== '' || (await isUp()));
      if (container.output !== '') throw new Error(container.output);
      await this.on(host, `systemctl set-environment ${fakeClock('/shared')}`);
    }
  }

  setDay(day: number): void {
    writeFileSync(join(this.#shared, 'next'), `${day < 0 ? '' : '+'}${day}d\n`);
    renameSync(join(this.#shared, 'next'), join(this.#shared, 'clock'));
  }

  /** Runs the operator's commands. */
  run(commands: string): Promise<string> {
    const { path } = this.#temp;
    const functions = `cd ${path}; PATH=${path}/bin:$PATH
      rollcall() { env ${fakeClock(this.#shared)} rollcall "$@"; }
      [ ! -d rollcall-cluster ] || . rollcall-cluster/operator.env\n`;
    return runCommands(commands, [], { functions });
  }

  on(host: number, commands: string): Promise<string> {
    return this.run(`ssh root@10.0.0.${host} ${shellWord(commands)}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const container of this.#containers) container.killGroup('SIGKILL');
    const remove = `[ ! -d ${this.#cgroup} ] || find ${this.#cgroup} -type d -delete`;
    await until('the containers to end', () =>
      this.run(remove).then(
        () => true,
        () => false,
      ),
    );
    this.#temp[Symbol.dispose]();
  }
}
