// npm run suite -- tools: HAProxy, nginx, Prometheus and others, configured as in examples/dns,
// discover a service by DNS while its instances start, stop and are killed. Only requests that the
// tool cannot save may fail.
import { mkdirSync } from 'node:fs';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Call } from '../../../support/deployment/calls.ts';
import { Deployment, TIMEOUT_MS } from '../../../support/deployment/deployment.ts';
import { tempDir } from '../../../support/disposable.ts';
import { whyNoProgram } from '../../../support/harness/environments/command.ts';
import { monotonicMs } from '../../../support/monotonic-clock.ts';
import { pollUntil } from '../../../support/poll.ts';
import { print } from '../../../support/print.ts';
import { requireProgram } from '../../../support/required-program.ts';
import { isQuick, scenario } from '../../../support/scenario.ts';
import { addInBulk, launch, TTL_MS } from './instances.ts';
import { type Phase, judge } from './judge.ts';
import { isIsolated, useResolvConf, whyNoNamespaces } from './namespaces.ts';
import { startRegistry } from './registry.ts';
import { examples, type Tool, tools } from './tools.ts';

const INSTANCES = 3;
const REPLACEMENTS = isQuick() ? 4 : 20;
/** Enough instances that their records do not fit into a UDP response. */
const BULK_INSTANCES = 80;

interface ToolRun {
  readonly name: string;
  readonly tool: Tool;
  readonly calls: Call[];
  /** One line per phase. */
  readonly lines: string[];
  readonly violations: string[];
}

function versionOf([program, ...args]: readonly [string, ...string[]]): string {
  const { stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' });
  return `${stdout}${stderr}`.trim().split('\n')[0] ?? '';
}

/** Returns why the installed version is too old for its example, or undefined if it is not. */
function whyTooOld({ version, test }: Tool): string | undefined {
  const result = test && spawnSync(test[0], test.slice(1), { encoding: 'utf8' });
  if (result === undefined || result.status === 0) return undefined;
  return `${versionOf(version)} rejects the example: ${result.stderr}`;
}

async function replaceAll(deployment: Deployment, count: number): Promise<Phase> {
  const [added, removed] = [new Map<string, number>(), new Map<string, number>()];
  const startMs = monotonicMs();
  for (let n = 0; n < count; n++) {
    added.set(await deployment.add(launch), monotonicMs());
    removed.set(deployment.oldest.id, monotonicMs());
    await deployment.removeOldest();
  }
  return { name: 'leaving', startMs, added, removed };
}

/** The registry detects the failure only when the TTL expires. */
async function killOne(deployment: Deployment): Promise<Phase> {
  const startMs = monotonicMs();
  const removed = new Map([[deployment.oldest.id, startMs + TTL_MS]]);
  await deployment.killOldest();
  return { name: 'killed', startMs, added: new Map(), removed };
}

/** Waits until every tool has reached every instance, or one instance if the tool is sticky. */
async function untilUsed(runs: readonly ToolRun[], ids: readonly string[]): Promise<void> {
  const missing = (): readonly string[] =>
    runs.flatMap(({ name, tool, calls }) => {
      const used = new Set(calls.map(({ instance }) => instance));
      if (tool.addDelayS === undefined) return used.size > 0 ? [] : [name];
      return ids.filter((id) => !used.has(id)).map((id) => `${name}: ${id}`);
    });
  await pollUntil(() => missing().length === 0, {
    what: 'every tool to use every instance',
    timeoutMs: TIMEOUT_MS,
    everyMs: 100,
    explain: () => missing().join(', '),
  });
}

/** Waits until every tool has had time to drop the removed instances and has made further calls. */
async function untilSettled(runs: readonly ToolRun[], sinceMs: number): Promise<void> {
  const isSettled = ({ tool, calls }: ToolRun): boolean =>
    (calls.at(-1)?.endMs ?? 0) > sinceMs + tool.dropDelayS * 1000;
  await pollUntil(() => runs.every(isSettled), {
    what: 'every tool to make further calls',
    timeoutMs: TIMEOUT_MS,
    everyMs: 100,
  });
}

function record(title: string, phase: Phase, runs: readonly ToolRun[]): void {
  print(title);
  for (const { tool, calls, lines, violations } of runs) {
    const verdict = judge(phase, tool, calls);
    const allowed = tool.failures[phase.name] * phase.removed.size;
    const added =
      tool.addDelayS === undefined ? '' : `added in ${verdict.addDelayS.toFixed(1)} s, `;
    lines.push(
      `${title}: ${verdict.calls} requests, ${verdict.failed} failed (${allowed} allowed), ${added}dropped in ${verdict.dropDelayS.toFixed(1)} s`,
    );
    violations.push(...verdict.violations.map((violation) => `${title}: ${violation}`));
  }
}

async function runPhases(runs: readonly ToolRun[]): Promise<void> {
  await useResolvConf(join(examples, 'resolv.conf'));
  using temp = tempDir('tools');
  await using deployment = new Deployment();
  const killNode = await startRegistry(deployment, temp.path);
  const ids: string[] = [];
  while (ids.length < INSTANCES) ids.push(await deployment.add(launch));
  for (const { name, tool, calls } of runs) {
    const directory = join(temp.path, name);
    mkdirSync(directory);
    await tool.start({ deployment, directory, calls });
  }
  await untilUsed(runs, ids);
  const replaced = await replaceAll(deployment, REPLACEMENTS);
  await untilSettled(runs, monotonicMs());
  record(`${REPLACEMENTS} instances replaced`, replaced, runs);
  const killed = await killOne(deployment);
  await untilSettled(runs, monotonicMs() + TTL_MS);
  record('one killed', killed, runs);
  const none = new Map<string, number>();
  const lostMs = monotonicMs();
  killNode();
  await untilSettled(runs, lostMs);
  const lost: Phase = { name: 'leaving', startMs: lostMs, added: none, removed: none };
  record('a node of the registry killed', lost, runs);
  const bulkMs = monotonicMs();
  const added = new Map([[await addInBulk(deployment, BULK_INSTANCES), monotonicMs()]]);
  await untilUsed(runs, [...added.keys()]);
  const bulk: Phase = { name: 'leaving', startMs: bulkMs, added, removed: none };
  record(`${BULK_INSTANCES} more instances`, bulk, runs);
}

const runs = Object.entries(tools).map(
  ([name, tool]): ToolRun => ({ name, tool, calls: [], lines: [], violations: [] }),
);
let phases: Promise<void> | undefined;

// The phases take minutes, so the first scenario runs them for all selected tools at once.
for (const { name, tool, lines, violations } of runs) {
  scenario(name, async (context) => {
    if (!isIsolated) context.skip(whyNoNamespaces() ?? 'start it with `npm run suite -- tools`');
    requireProgram(context, tool.version[0]);
    expect(whyTooOld(tool)).toBeUndefined();
    const isUsable = (run: ToolRun): boolean =>
      context.task.file.tasks.some((task) => task.name === run.name && task.mode !== 'skip') &&
      (whyNoProgram(run.tool.version[0]) ?? whyTooOld(run.tool)) === undefined;
    await (phases ??= runPhases(runs.filter(isUsable)));
    expect(lines, 'the tool took part').not.toEqual([]);
    expect.soft(violations).toEqual([]);
    return [versionOf(tool.version), ...lines].join('\n');
  });
}
