// Replaces and restarts a service's only container, beside a control with Compose's own DNS.
import { expect } from 'vitest';
import { parse } from 'yaml';
import { bootHost, type PrivateProject } from './private-projects.ts';
import {
  Caller,
  CONTROL_URL,
  controlFile,
  deployWithoutRollcall,
  deployWithRollcall,
  PROXY_URL,
  readmeFile,
  startExample,
  type Totals,
  withTag,
} from './readme-example.ts';
import type { Trial } from './trial.ts';

const DNS_URL = 'http://payment.default.svc.cluster.local/';
const ROUNDS = 5;
const MAX_EXTRA_GAP_MS = 1500;
/** With Docker's default interval of 30 s. */
const healthcheck = { test: ['CMD', 'bash', '-c', '</dev/tcp/127.0.0.1/80'] };

export async function measureReadme(trial: Trial): Promise<void> {
  const { projectOf } = await bootHost(trial);
  const [control, example] = [projectOf('control'), projectOf('demo')];
  trial.print(`Compose's own DNS: ${await deployWithoutRollcall(control)}`);
  await control.shell('docker compose down');
  trial.print(`Rollcall: ${await deployWithRollcall(example)}`);
}

/** Starts the example with two more callers of `url`. Returns a function that measures a command. */
async function startCallers(project: PrivateProject, file: string, url: string) {
  const { shop } = parse(file.replace(PROXY_URL, url)).services;
  const others = { pooled: shop, unpooled: { ...shop, environment: { CONNECTION: 'close' } } };
  const callers = [
    await startExample(project, file, { ...others, payment: { healthcheck } }),
    ...Object.keys(others).map((name) => new Caller(project.shell, name)),
  ];
  const totalsAt = (tag: string) => Promise.all(callers.map((caller) => caller.until(tag)));
  await totalsAt('v1');
  return (command: string, tag: string) => project.shell(command).then(() => totalsAt(tag));
}

const medianGapMs = (rounds: readonly Totals[]): number =>
  rounds.map(({ gapMs }) => gapMs).toSorted((a, b) => a - b)[ROUNDS >> 1] ?? Number.NaN;

export async function compareGaps(trial: Trial): Promise<void> {
  const { projectOf } = await bootHost(trial);
  const runControl = await startCallers(projectOf('control'), controlFile(), CONTROL_URL);
  const run = await startCallers(projectOf('demo'), readmeFile(), DNS_URL);
  for (const change of ['restart', 'up']) {
    const [control, own]: [Totals[][], Totals[][]] = [[], []];
    // Alternately, so that other load on the host affects both.
    for (let round = 0; round < ROUNDS; round++) {
      const tag = change === 'up' ? `v${round + 2}` : 'v1';
      const command = change === 'up' ? withTag('deploy', tag) : 'docker compose restart payment';
      control.push(await runControl(command, tag));
      own.push(await run(command, tag));
    }
    for (const [at, caller] of ['proxy', 'pooled by DNS', 'unpooled by DNS'].entries()) {
      const ofCaller = (all: readonly Totals[][]): Totals[] => all.flatMap((one) => one[at] ?? []);
      const [gapMs, controlMs] = [medianGapMs(ofCaller(own)), medianGapMs(ofCaller(control))];
      const failed = ofCaller(own).reduce((sum, one) => sum + one.failed, 0);
      const name = `${change}, ${caller}`;
      trial.print(`${name}: ${failed} failed, median gap ${gapMs} ms, control ${controlMs} ms`);
      trial.metrics.set(`${name}: median gap ms`, gapMs);
      expect.soft(gapMs, name).toBeLessThanOrEqual(controlMs + MAX_EXTRA_GAP_MS);
      if (caller === 'proxy') expect.soft(failed, name).toBe(0);
    }
  }
}
