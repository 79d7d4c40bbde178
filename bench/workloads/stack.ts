// The idle CPU and memory of the Compose stacks with one labelled container. The figures come from
// the containers' cgroups, so they include health checks. ROLLCALL_IMAGE skips the build.
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { findEngine } from '../../test/e2e/operations/compose/engine.ts';
import { whyNoStack } from '../../test/e2e/operations/compose/stock-images.ts';
import { sweepProject } from '../../test/support/harness/environments/container-sweep.ts';
import { onProcessExit } from '../../test/support/harness/environments/process-exit.ts';
import { runCommands } from '../../test/support/harness/runbook.ts';
import { figure, type Workload } from './workload.ts';

const PROJECT = 'rollcall-bench';
/** One cycle of the agent's renewals. */
const MIN_SECONDS = 60;
const SETTLE_MS = 45_000;
const PAYMENT = `services:
  payment:
    image: nginx:1.28-alpine
    labels: {rollcall.service: payment, rollcall.port: "80"}`;
const isCgroupV2 = existsSync('/sys/fs/cgroup/cgroup.controllers');

/** Reads a number from the cgroup of a process. `key` selects a line of the file. */
function counter(pid: string, file: string, key = ''): number {
  const controller = isCgroupV2 ? '' : (file.split('.')[0] ?? '');
  const [, , path] =
    readFileSync(`/proc/${pid}/cgroup`, 'utf8')
      .split('\n')
      .map((line) => line.split(':'))
      .find(([, names]) => names?.split(',').includes(controller)) ?? [];
  const text = readFileSync(`/sys/fs/cgroup/${controller}${path}/${file}`, 'utf8');
  return Number(new RegExp(`^${key} ?(\\d+)`, 'm').exec(text)?.[1]);
}

const cpuSeconds = (pid: string): number =>
  isCgroupV2 ? counter(pid, 'cpu.stat', 'usage_usec') / 1e6 : counter(pid, 'cpuacct.usage') / 1e9;

/** Without the inactive page cache, as in `docker stats`. */
const memoryBytes = (pid: string): number =>
  counter(pid, isCgroupV2 ? 'memory.current' : 'memory.usage_in_bytes') -
  counter(pid, 'memory.stat', 'inactive_file');

export const stack: Workload = {
  name: 'stack',
  summary: 'idle CPU and memory of the Compose stack, with one node and with three',
  inFlight: [1, 3],
  nodes: 1,
  peers: [],
  run: async (_target, { inFlight: nodes, seconds: requested }) => {
    const engine = findEngine();
    const missing = engine.kind === 'none' ? engine.reason : whyNoStack(engine);
    if (missing !== undefined) return { void: missing, figures: [] };
    const image = process.env['ROLLCALL_IMAGE'];
    const environment = { ROLLCALL_IMAGE: image ?? `${PROJECT}:local`, ROLLCALL_NETWORK: PROJECT };
    const file = `docker-compose.${nodes === 1 ? 'single' : 'stack'}.yml`;
    const functions = `compose() { docker compose -p ${PROJECT} -f ${file} -f - "$@" <<<'${PAYMENT}'; }\n`;
    const shell = (commands: string): Promise<string> =>
      runCommands(commands, ['127.0.0.1:7400'], { environment, functions, timeoutMs: 600_000 });
    const cleanUp = onProcessExit(() => sweepProject(PROJECT));
    try {
      await shell(`compose up -d --wait ${image === undefined ? '--build' : ''}`);
      const pids = await shell(
        'docker inspect -f {{.State.Pid}} $(compose ps -q | grep -v $(compose ps -q payment))',
      );
      const total = (read: (pid: string) => number): number =>
        (pids.match(/\d+/g) ?? []).reduce((sum: number, pid) => sum + read(pid), 0);
      await delay(SETTLE_MS);
      const [seconds, cpuBefore] = [Math.max(MIN_SECONDS, requested), total(cpuSeconds)];
      await delay(seconds * 1000);
      const cpu = (total(cpuSeconds) - cpuBefore) / seconds;
      const figures = [
        figure(`${nodes}-node stack, CPU`, cpu * 100, '% of a core', 'lower'),
        figure(`${nodes}-node stack, memory`, total(memoryBytes) / 1e6, 'MB', 'lower'),
      ];
      const isListed = (await shell('rollcall instances payment')).includes(' healthy ');
      return { void: isListed ? undefined : 'the container is not listed', figures };
    } finally {
      cleanUp();
    }
  },
};
