// The containment of `run --single` with real processes: no descendant survives, and no other
// process is signalled. The programs are bundled from source, so that mutants apply.
import { chmodSync, cpSync, renameSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { build } from 'rolldown';
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { Descendants } from '../../../../src/programs/cli/run/descendants.ts';
import { readProcessFile, readStat } from '../../../../src/programs/cli/run/process-table.ts';
import { whyNoNamespaces } from '../../../e2e/interop/tools/namespaces.ts';
import { controlGroup } from '../../../support/control-group.ts';
import { tempDir } from '../../../support/disposable.ts';
import { whyNoProgram } from '../../../support/harness/environments/command.ts';
import { pollUntil } from '../../../support/poll.ts';
import { childrenOf, isGone } from '../../../support/process-state.ts';
import { killTree, SpawnedProgram } from '../../../support/spawned-program.ts';

const TIMEOUT_MS = 30_000;
const temp = tempDir('rollcall');
const directory = temp.path;
afterAll(() => temp[Symbol.dispose]());
chmodSync(directory, 0o755);
await build({
  input: {
    main: join(import.meta.dirname, 'programs/contained.ts'),
    'lease-watchdog': join(
      import.meta.dirname,
      '../../../../src/programs/cli/run/lease-watchdog-main.ts',
    ),
  },
  platform: 'node',
  output: {
    dir: join(directory, 'cli'),
    format: 'cjs',
    // A suspend of the host advances only the uptime.
    banner: `{ const os = require('node:os'), { uptime } = os;
      os.uptime = () => uptime() + (require('node:fs').existsSync(__dirname + '/suspended') ? 7200 : 0); }`,
  },
});
const WORKER = join(directory, 'worker');
writeFileSync(WORKER, '#!/bin/sh\necho "worker $$ runs"\nexec sleep 600\n', { mode: 0o755 });

const words = (text: string): readonly string[] => text.split(' ');
const AS_NOBODY = words('setpriv --reuid 65534 --regid 65534 --clear-groups');
/** Each of these removes one marker. */
const NO_VARIABLE = 'env -i';
const NO_LIMIT = 'prlimit --locks=unlimited:';
const NO_SLACK = 'echo 50000 >/proc/self/timerslack_ns;';
const UNMARKED = `${NO_SLACK} ${NO_VARIABLE} ${NO_LIMIT}`;

const whySkipped =
  process.platform === 'linux' && process.getuid?.() === 0
    ? ['setsid', 'prlimit', 'setpriv', 'su'].map(whyNoProgram).find(Boolean)
    : 'needs Linux and root';
const markers = {
  variable: `ROLLCALL_RUN_TEST_${process.pid}`,
  lockLimit: undefined,
  timerSlack: undefined,
};
let copies = 0;

const isSleeping = (pid: number): boolean => readProcessFile(pid, 'comm') === 'sleep\n';
const nowTicks = (): number => Math.round(100 * uptime());

/** Stands for `rollcall run --single -- sh -c SCRIPT`, with an installation of its own. */
class Run extends SpawnedProgram {
  readonly installation: string;

  constructor(script: string, prefix: readonly string[] = []) {
    const installation = join(directory, String(copies++), 'cli');
    cpSync(join(directory, 'cli'), installation, { recursive: true });
    super([...prefix, process.execPath, join(installation, 'main.js'), 'sh', '-c', script]);
    this.installation = installation;
  }

  get workers(): readonly number[] {
    return [...this.output.matchAll(/worker (\d+) runs/g)].map(([, pid]) => Number(pid));
  }

  shows(text: string, times = 1): Promise<void> {
    return this.until(text, () => this.count(text) >= times, TIMEOUT_MS);
  }

  send(line: string): Promise<void> {
    this.stdin.write(`${line}\n`);
    return this.shows(`done: ${line}`, this.count(`done: ${line}`) + 1);
  }

  /** Resolves with the pid of the new worker. */
  async start(): Promise<number> {
    const { length } = this.workers;
    await this.send('start');
    await this.shows(' runs', length + 1);
    return this.workers[length] ?? 0;
  }

  /** Waits for a watchdog other than `former`. */
  async watchdog(former?: number): Promise<number> {
    const find = () =>
      childrenOf(this.pid).find(
        (pid) => pid !== former && readProcessFile(pid, 'comm') === 'lease-watchdog\n',
      );
    await this.until('a watchdog', () => find() !== undefined, TIMEOUT_MS);
    return find() ?? 0;
  }

  override [Symbol.dispose](): void {
    this.killTree();
    for (const pid of this.workers) if (isSleeping(pid)) killTree(pid);
  }
}

const untilGone = (...pids: readonly number[]): Promise<void> =>
  pollUntil(() => pids.every(isGone), { what: `the end of ${pids.join()}`, timeoutMs: TIMEOUT_MS });

describe.concurrent('run --single', () => {
  beforeEach(({ skip }) => skip(whySkipped !== undefined, whySkipped));

  test.for([
    ['its environment', `${NO_SLACK} ${NO_LIMIT} setsid -f ${WORKER}`],
    ['its limit', `${NO_SLACK} ${NO_VARIABLE} setsid -f ${WORKER}`],
    ['its timer slack', `${NO_VARIABLE} ${NO_LIMIT} setsid -f ${WORKER}`],
    ["the program's session", `${UNMARKED} ${WORKER} &`],
  ])('G28: waits for and stops a daemon known only by %s', async ([sign, script], { skip }) => {
    const isDenied = sign === 'its timer slack' && readProcessFile(1, 'timerslack_ns') === '';
    skip(isDenied, 'needs CAP_SYS_NICE');
    using run = new Run(script ?? '');
    const worker = await run.start();
    await run.shows('orphans');
    expect(run.output).not.toContain('ended');
    await run.send('SIGTERM');
    await run.shows('ended with 0');
    expect(isGone(worker)).toBe(true);
  });

  test('G28: stops a daemon with the timer slack in a new login session', async ({ skip }) => {
    await using group = controlGroup(`session-c${process.pid}.scope`) ?? skip('needs cgroups');
    using run = new Run(
      `${NO_VARIABLE} ${NO_LIMIT} setsid -f sh -c '${group.enter} exec ${WORKER}'`,
    );
    const worker = await run.start();
    await run.shows('orphans');
    await run.send('SIGTERM');
    await run.shows('ended with 0');
    expect(isGone(worker)).toBe(true);
  });

  test('G28: only logs an unrelated process with the same timer slack', async ({ skip }) => {
    await using group = controlGroup(`other-${process.pid}.service`) ?? skip('needs cgroups');
    using run = new Run(`exec ${WORKER}`);
    const worker = await run.start();
    const slack = readProcessFile(worker, 'timerslack_ns').trim();
    const script = `${group.enter} echo ${slack} >/proc/self/timerslack_ns; exec ${WORKER}`;
    using other = new SpawnedProgram(['sh', '-c', script]);
    await run.shows(`process ${other.pid} has the program's timer slack`);
    await run.send('SIGKILL');
    await run.shows('ended with');
    expect([isGone(worker), isGone(other.pid)]).toEqual([true, false]);
  });

  test('G28: finds a process by the session of a marked daemon', async () => {
    using run = new Run(`setsid -f sh -c '(${UNMARKED} ${WORKER} &); exec sleep 600'`);
    const worker = await run.start();
    run.kill('SIGKILL');
    await untilGone(worker);
  });

  test('G28: remembers an unmarked child, also for the next watchdog', async () => {
    using run = new Run(`trap '' TERM; ${UNMARKED} setsid ${WORKER} & wait`);
    const worker = await run.start();
    // This scans, and then the parent exits.
    await run.send('SIGTERM');
    process.kill(readStat(worker)?.parentPid ?? worker, 'SIGKILL');
    await run.shows('orphans');
    const first = await run.watchdog();
    process.kill(first, 'SIGKILL');
    await run.watchdog(first);
    run.kill('SIGKILL');
    await untilGone(worker);
  });

  test('G28: notices an unmarked child by itself, before its parent exits', async () => {
    using run = new Run(`${UNMARKED} setsid ${WORKER} & sleep 5`);
    const worker = await run.start();
    await run.shows('orphans');
    await run.send('SIGKILL');
    await untilGone(worker);
  });

  test('G28: replaces a watchdog that has stopped reading', async () => {
    using run = new Run(`exec ${WORKER}`);
    const worker = await run.start();
    const frozen = await run.watchdog();
    process.kill(frozen, 'SIGSTOP');
    run.stdin.write('3600000\n'.repeat(10_000));
    await run.shows('the watchdog has ended');
    await run.watchdog(frozen);
    run.kill('SIGKILL');
    await untilGone(worker);
  });

  test('G28: repeats SIGKILL while daemons fork', async () => {
    const spawner = `for i in $(seq 300); do setsid ${WORKER} & done; wait`;
    using run = new Run(`trap '' TERM; for j in 1 2 3; do setsid sh -c '${spawner}' & done; wait`);
    await run.start();
    await run.send('SIGKILL');
    await run.shows('ended with 137');
    expect(run.workers.filter((pid) => !isGone(pid))).toEqual([]);
  });

  test('gives a worker behind su the stop signal, and time to exit', async () => {
    // su would kill its command after 2 s.
    const worker = `trap "sleep 2.5; echo finished; exit" TERM; ${WORKER} & wait`;
    using run = new Run(`exec su nobody -s /bin/sh -c '${worker}'`);
    await run.start();
    await run.send('SIGTERM');
    await run.shows('orphans');
    expect(run.output).toContain('finished');
  });

  test('G28: keeps waiting for a process of another user, and reports it', async () => {
    // Root without CAP_KILL may not signal other users.
    const prefix = words('setpriv --bounding-set -kill');
    using run = new Run(`${AS_NOBODY.join(' ')} setsid -f ${WORKER}`, prefix);
    const worker = await run.start();
    await run.send('SIGKILL');
    await run.shows(`warning: process ${worker} (sleep) belongs to another user`);
    expect(run.output).not.toContain('ended');
    process.kill(worker, 'SIGKILL');
    await run.shows('ended with');
  });

  test.for([
    ['G28: kills a descendant that starts after the first SIGKILL', false],
    ['does not kill the next program when it repeats SIGKILL', true],
  ] as const)('%s', async ([, hasEnded]) => {
    const variable = `${markers.variable}_${hasEnded}`;
    const start = () => new SpawnedProgram(['sleep', '600'], { env: { [variable]: '1' } });
    using first = start();
    await first.until('its exec', () => isSleeping(first.pid));
    const descendants = new Descendants({ ...markers, variable }, () => undefined);
    descendants.setProgram(first.pid);
    const killed = descendants.kill();
    if (hasEnded) descendants.close();
    using next = start();
    // A scan must not fall into its exec, so this does not yield.
    while (readProcessFile(next.pid, 'environ') === '' && !isGone(next.pid));
    await killed;
    expect(isGone(next.pid)).toBe(!hasEnded);
  });

  test('G28: kills the process group without /proc, and warns', async ({ skip }) => {
    const reason = whyNoNamespaces();
    skip(reason !== undefined, reason);
    const prefix = [
      'unshare',
      '--mount',
      'sh',
      '-c',
      'mount -t tmpfs none /proc && exec "$@"',
      'sh',
    ];
    using run = new Run(`${WORKER} & wait`, prefix);
    const worker = await run.start();
    expect(run.output).toContain('warning: without /proc');
    await run.send('SIGKILL');
    await untilGone(worker);
  });

  test('leaves the program of another run alone, and its own watchdog', async () => {
    using one = new Run(`setsid -f ${WORKER}`);
    using other = new Run(`setsid -f ${WORKER}`);
    await one.start();
    const bystander = await other.start();
    const first = await one.watchdog();
    process.kill(first, 'SIGKILL');
    const second = await one.watchdog(first);
    await one.send('SIGKILL');
    await one.shows('ended with');
    expect([bystander, second].filter(isGone)).toEqual([]);
  });

  // A daemon such as atd passes the environment of its client to a job.
  test.for([
    ['is older than the program', '&', true],
    ['leads it', '', false],
  ] as const)('leaves the session of a daemon alone that %s', async ([, detach, isOlder]) => {
    const jobs = `${WORKER} & env ${markers.variable}=1 ${WORKER} & wait`;
    const script = `exec 3<&0; { echo ready; read -r _ <&3; ${jobs}; } ${detach}`;
    const command = `setsid -w sh -c '${script}'; echo detached; exec sleep 600`;
    using daemon = new Run(command, ['sh', '-c', command]);
    await daemon.shows('ready');
    if (isOlder) await daemon.shows('detached');
    const since = isOlder ? nowTicks() + 1 : (readStat(daemon.pid)?.startTime ?? 0);
    await daemon.until('the next clock tick', () => nowTicks() > since);
    daemon.stdin.write('\n');
    await daemon.shows(' runs', 2);
    const descendants = new Descendants(markers, () => undefined);
    descendants.merge({ program: undefined, since, members: [] });
    await daemon.until('their exec', () => daemon.workers.every(isSleeping));
    const found = () =>
      daemon.workers.filter((pid) => descendants.list()?.some((one) => one.pid === pid));
    await daemon.until('the marked job', () => found().length > 0, TIMEOUT_MS);
    expect(found()).toHaveLength(1);
  });

  test('G28: finds a descendant that has the former pid of another process', async ({ skip }) => {
    const reason = whyNoNamespaces();
    skip(reason !== undefined, reason);
    const init = 'sleep 600 & OTHER=$! "$@"; exit';
    const prefix = [...words('unshare --pid --fork --mount-proc sh -c'), init, 'sh'];
    const reuse = `kill $OTHER; while [ -d /proc/$OTHER ]; do :; done
      echo $((OTHER - 1)) >/proc/sys/kernel/ns_last_pid; sleep 600 & exit`;
    using run = new Run(`trap '${reuse}' TERM; echo ready; while :; do :; done`, prefix);
    await run.send('start');
    await run.shows('ready');
    await run.send('SIGTERM');
    await run.shows('orphans');
  });

  test('G28: waits for a process whose main thread has exited', async ({ skip }) => {
    const reason = whyNoProgram('python3');
    skip(reason !== undefined, reason);
    const code = `import ctypes, os, threading, time
threading.Thread(target=time.sleep, args=[600]).start()
print("worker", os.getpid(), "runs", flush=True)
ctypes.CDLL(None).pthread_exit(0)`;
    using run = new Run(`exec python3 -c '${code}'`);
    const worker = await run.start();
    await run.until('its main thread to exit', () => isGone(worker));
    const descendants = new Descendants({ ...markers, variable: 'UNSET_NAME' }, () => undefined);
    descendants.setProgram(worker);
    expect(descendants.list()).toHaveLength(1);
  });

  test('does not take a reused pid for a descendant', () => {
    using other = new SpawnedProgram(['sleep', '600']);
    const descendants = new Descendants({ ...markers, variable: 'UNSET_NAME' }, () => undefined);
    const since = (readStat(other.pid)?.startTime ?? 0) - 1;
    descendants.merge({ program: other.pid, since, members: [[other.pid, since]] });
    expect(descendants.list()).toEqual([]);
  });

  describe('the watchdog', () => {
    const DAEMON = `${NO_VARIABLE} setsid -f ${WORKER}; exec sleep 600`;

    test('G28: kills a daemon after every process named rollcall is killed', async () => {
      using run = new Run(DAEMON, AS_NOBODY);
      const worker = await run.start();
      await run.watchdog();
      for (const pid of [...childrenOf(run.pid), run.pid])
        if (readProcessFile(pid, 'cmdline').includes('rollcall')) process.kill(pid, 'SIGKILL');
      await untilGone(worker);
    });

    test('G28: kills a program that is still running when run ends', async () => {
      using run = new Run(DAEMON);
      const worker = await run.start();
      await run.send('close');
      await untilGone(worker);
    });

    test('G28: kills at the deadline while run is frozen, despite stop signals', async () => {
      using run = new Run(DAEMON);
      const worker = await run.start();
      await run.send('3600000');
      const watchdog = await run.watchdog();
      await run.until('its handlers', () => ((readStat(watchdog)?.caughtSignals ?? 0) & 1) === 1);
      process.kill(watchdog, 'SIGHUP');
      await run.send('500');
      run.kill('SIGSTOP');
      await untilGone(worker);
      expect(run.output).not.toContain('watchdog');
    });

    test('G28: is replaced, and counts a suspend of the host', async () => {
      using run = new Run(DAEMON);
      await run.send('3600000');
      const worker = await run.start();
      const first = await run.watchdog();
      process.kill(first, 'SIGKILL');
      const second = await run.watchdog(first);
      expect(run.output).toMatch(/the watchdog .*SIGKILL/);
      run.kill('SIGSTOP');
      // It polls by now: each check of the deadline reads a file.
      const reads = () => Number(/syscr: (\d+)/.exec(readProcessFile(second, 'io'))?.[1] ?? 0);
      const before = reads();
      await run.until('its polling', () => before === 0 || reads() > before + 20, TIMEOUT_MS);
      expect(isGone(worker)).toBe(false);
      writeFileSync(join(run.installation, 'suspended'), '');
      await untilGone(worker);
    });

    test('is retried with backoff while it cannot start', async () => {
      using run = new Run(DAEMON);
      const first = await run.watchdog();
      const file = join(run.installation, 'lease-watchdog.js');
      renameSync(file, `${file}.moved`);
      process.kill(first, 'SIGKILL');
      await run.shows('retrying in 200 ms');
      renameSync(`${file}.moved`, file);
      await run.watchdog(first);
    });
  });
});
