// The memory and CPU time of `rollcall agent`, with one HCL file and one HTTP check per service.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { repositoryRoot } from '../../test/support/repository-root.ts';
import { SpawnedProgram } from '../../test/support/spawned-program.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import { peakMegabytes, residentMegabytes } from '../load/process-memory.ts';
import { startServices } from './checks.ts';
import { figure, type Workload } from './workload.ts';

/** One cycle of the agent's renewals. */
const MIN_SECONDS = 60;
const INTERVAL_SECONDS = 10;

export const agent: Workload = {
  name: 'agent',
  summary: 'memory and CPU of a host agent that checks each of its services over HTTP every 10 s',
  inFlight: [100],
  peers: [],
  run: async (target, { inFlight: count, seconds: requested, round }) => {
    const accepted = new Int32Array(new SharedArrayBuffer(4));
    const { ports, stop } = await startServices(accepted);
    const directory = mkdtempSync(join(tmpdir(), 'rollcall-agent-'));
    try {
      const check = `check { http = "http://127.0.0.1:${ports.http}/", interval = "${INTERVAL_SECONDS}s" }`;
      for (let n = 0; n < count; n++) {
        const service = `service { name = "local-${round}-${n}", port = ${ports.http}, ${check} }`;
        writeFileSync(join(directory, `${n}.hcl`), service);
      }
      const main = join(repositoryRoot(), 'dist/cli/rollcall.cjs');
      const flags = ['--config-dir', directory, '--endpoints', target.addresses.join()];
      using program = new SpawnedProgram([process.execPath, main, 'agent', ...flags]);
      await program.prints('is passing', count);
      await delay(INTERVAL_SECONDS * 500);
      const seconds = Math.max(MIN_SECONDS, requested);
      const [cpuBefore, checksBefore] = [cpuSeconds([program.pid]), Atomics.load(accepted, 0)];
      await delay(seconds * 1000);
      const cpu = (cpuSeconds([program.pid]) - cpuBefore) / seconds;
      const checks = (Atomics.load(accepted, 0) - checksBefore) / seconds;
      const isValid = checks > (0.9 * count) / INTERVAL_SECONDS && program.count('retrying') === 0;
      return {
        void: isValid ? undefined : 'checks were skipped, or reports failed',
        figures: [
          figure('checks', checks, '/s', 'higher'),
          figure('CPU', cpu * 100, '% of a core', 'lower'),
          figure('memory', residentMegabytes([program.pid]), 'MB', 'lower'),
          figure('peak memory', peakMegabytes(program.pid), 'MB', 'lower'),
        ],
      };
    } finally {
      await stop();
      rmSync(directory, { recursive: true });
    }
  },
};
