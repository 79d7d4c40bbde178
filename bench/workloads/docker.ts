// The cost of `rollcall agent --docker`, and the time from the start of a container's server
// until it is listed as healthy. It uses the engine of DOCKER_HOST, and a network of its own.
import { setTimeout as delay } from 'node:timers/promises';
import { runBounded } from '../../src/client/index.ts';
import { Catalogue } from '../../test/support/docker/catalogue.ts';
import { type EngineCli, IMAGE, importImage } from '../../test/support/docker/image.ts';
import { run } from '../../test/support/harness/environments/command.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import { peakMegabytes, residentMegabytes } from '../load/process-memory.ts';
import { figure, type Workload } from './workload.ts';

/** One cycle of the agent's renewals. */
const MIN_SECONDS = 60;
const SETTLE_MS = 15_000;
const STARTS = 20;
const NETWORK = `rollcall-bench-${process.pid}`;

const cli: EngineCli = async (...args) => (await run('docker', args, '', 600_000)).trim();
const start = (service: string, ...command: string[]): Promise<string> =>
  cli('run', '-d', `--network=${NETWORK}`, '-l', `rollcall.service=${service}`, IMAGE, ...command);

/** Sorted. Every second container listens at once, and the others after up to a second. */
async function listingDelaysMs(catalogue: Catalogue): Promise<readonly number[]> {
  const delays: number[] = [];
  for (let n = 0; n < STARTS; n++) {
    const script = `sleep ${((n % 2) * n) / STARTS}; echo; exec serve`;
    const [id, listedAtMs] = await Promise.all([
      start(`new-${n}`, 'sh', '-c', script),
      catalogue.becomes(`new-${n}`, 'HEALTHY').then(Date.now),
    ]);
    delays.push(listedAtMs - Date.parse(await cli('logs', '--timestamps', id)));
    await cli('rm', '-f', id);
  }
  return delays.toSorted((a, b) => a - b);
}

export const docker: Workload = {
  name: 'docker',
  summary: 'memory, CPU and registration delay of an agent that follows and probes containers',
  inFlight: [200],
  peers: [],
  run: async (target, { inFlight: count, seconds: requested }) => {
    if (!(await cli('version').catch(() => ''))) return { void: 'no Docker engine', figures: [] };
    await importImage(cli);
    await cli('network', 'create', NETWORK);
    try {
      using catalogue = new Catalogue(target.addresses);
      const agent = catalogue.rollcall(['agent', '--docker', `--docker-network=${NETWORK}`]);
      const statuses = Array.from({ length: count }, () => 'HEALTHY');
      await runBounded(statuses, 4, async () => void (await start('many')));
      await catalogue.becomes('many', ...statuses);
      await delay(SETTLE_MS);
      const [seconds, cpuBefore] = [Math.max(MIN_SECONDS, requested), cpuSeconds([agent.pid])];
      await delay(seconds * 1000);
      const cpu = (cpuSeconds([agent.pid]) - cpuBefore) / seconds;
      const delays = await listingDelaysMs(catalogue);
      return {
        void: /.*(?:retrying|unavailable|critical).*/.exec(agent.output)?.[0],
        figures: [
          figure('CPU', cpu * 100, '% of a core', 'lower'),
          figure('memory', residentMegabytes([agent.pid]), 'MB', 'lower'),
          figure('peak memory', peakMegabytes(agent.pid), 'MB', 'lower'),
          figure('ready to listed, p50', delays[STARTS / 2] ?? 0, 'ms', 'lower'),
          figure('ready to listed, max', Math.max(...delays), 'ms', 'lower'),
        ],
      };
    } finally {
      const ids = (await cli('ps', '-aq', '--filter', `network=${NETWORK}`)).match(/\w+/g);
      if (ids) await cli('rm', '-f', ...ids);
      await cli('network', 'rm', NETWORK);
      await cli('rmi', IMAGE);
    }
  },
};
