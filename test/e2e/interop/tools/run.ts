// npm run suite -- tools: HAProxy, nginx, Prometheus and others, configured as in examples/dns,
// discover a service by DNS while its instances start, stop and are killed. Only requests that the
// tool cannot save may fail.
import { mkdirSync } from 'node:fs';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Command, Option } from 'commander';
import type { Call } from '../../../support/deployment/calls.ts';
import { Deployment, TIMEOUT_MS } from '../../../support/deployment/deployment.ts';
import { tempDir } from '../../../support/disposable.ts';
import { whyNoProgram } from '../../../support/harness/environments/command.ts';
import { monotonicMs } from '../../../support/monotonic-clock.ts';
import { pollUntil } from '../../../support/poll.ts';
import { print } from '../../../support/print.ts';
import { parseUsage, usageOrExit } from '../../../support/usage.ts';
import { addInBulk, launch, TTL_MS } from './instances.ts';
import { type Phase, judge } from './judge.ts';
import { isIsolated, runIsolated, useResolvConf, whyNoNamespaces } from './namespaces.ts';
import { startRegistry } from './registry.ts';
import { examples, type Tool, tools } from './tools.ts';

const INSTANCES = 3;
const REPLACEMENTS = 20;
const QUICK_REPLACEMENTS = 4;
/** Enough instances that their records do not fit into a UDP response. */
const BULK_INSTANCES = 80;

interface Options {
  readonly only?: string;
  readonly quick?: boolean;
}

const parseOptions = (args: readonly string[]): Options =>
  parseUsage(
    new Command('npm run suite -- tools')
      .description('replaces and kills instances of a service that other tools find by DNS')
      .addOption(new Option('--only <tool>', 'one of them').choices(Object.keys(tools)))
      .option('--quick', `${QUICK_REPLACEMENTS} replacements instead of ${REPLACEMENTS}`),
    args,
  ).opts();

interface ToolRun {
  readonly name: string;
  readonly tool: Tool;
  readonly calls: readonly Call[];
}

function versionOf([program, ...args]: readonly [string, ...string[]]): string {
  const { stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' });
  return `${stdout}${stderr}`.trim().split('\n')[0] ?? '';
}

/** @throws if a tool is missing, or too old for its example. */
function chooseTools(only: string | undefined): readonly [string, Tool][] {
  const chosen = Object.entries(tools).filter(([name]) => only === undefined || name === only);
  for (const [name, { version, package: debian, test }] of chosen) {
    const missing = whyNoProgram(version[0]);
    if (missing !== undefined) throw new Error(`${missing} (Debian: apt-get install ${debian})`);
    const result = test && spawnSync(test[0], test.slice(1), { encoding: 'utf8' });
    if (result !== undefined && result.status !== 0) {
      throw new Error(`${name}: ${versionOf(version)} rejects the example: ${result.stderr}`);
    }
    print(`${name}: ${versionOf(version)}`);
  }
  return chosen;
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

const row = (cells: readonly (string | number)[]): string =>
  cells
    .map((cell, at) => (at === 0 ? String(cell).padEnd(16) : String(cell).padStart(10)))
    .join('');

function report(title: string, phase: Phase, runs: readonly ToolRun[]): readonly string[] {
  print(`\n${title}`);
  print(row(['', 'requests', 'failed', 'may fail', 'new, s', 'left, s']));
  return runs.flatMap(({ name, tool, calls }) => {
    const verdict = judge(phase, tool, calls);
    const allowed = tool.failures[phase.name] * phase.removed.size;
    const addDelay = tool.addDelayS === undefined ? '' : verdict.addDelayS.toFixed(1);
    print(
      row([name, verdict.calls, verdict.failed, allowed, addDelay, verdict.dropDelayS.toFixed(1)]),
    );
    return verdict.violations.map((violation) => `${name}, ${title}: ${violation}`);
  });
}

/** Returns the violated guarantees. */
async function runPhases(
  runs: readonly ToolRun[],
  deployment: Deployment,
  killNode: () => void,
  replacements: number,
): Promise<readonly string[]> {
  const replaced = await replaceAll(deployment, replacements);
  await untilSettled(runs, monotonicMs());
  const violations = [...report(`${replacements} instances replaced`, replaced, runs)];
  const killed = await killOne(deployment);
  await untilSettled(runs, monotonicMs() + TTL_MS);
  violations.push(...report('one killed', killed, runs));
  const none = new Map<string, number>();
  const lostMs = monotonicMs();
  killNode();
  await untilSettled(runs, lostMs);
  const lost: Phase = { name: 'leaving', startMs: lostMs, added: none, removed: none };
  violations.push(...report('a node of the registry killed', lost, runs));
  const bulkMs = monotonicMs();
  const added = new Map([[await addInBulk(deployment, BULK_INSTANCES), monotonicMs()]]);
  await untilUsed(runs, [...added.keys()]);
  const bulk: Phase = { name: 'leaving', startMs: bulkMs, added, removed: none };
  violations.push(...report(`${BULK_INSTANCES} more instances`, bulk, runs));
  return violations;
}

async function runTools({ only, quick = false }: Options): Promise<number> {
  const chosen = chooseTools(only);
  await useResolvConf(join(examples, 'resolv.conf'));
  using temp = tempDir('tools');
  const runs: ToolRun[] = [];
  await using deployment = new Deployment();
  const killNode = await startRegistry(deployment, temp.path);
  const ids: string[] = [];
  while (ids.length < INSTANCES) ids.push(await deployment.add(launch));
  for (const [name, tool] of chosen) {
    const toolDir = join(temp.path, name);
    mkdirSync(toolDir);
    const calls: Call[] = [];
    await tool.start({ deployment, directory: toolDir, calls });
    runs.push({ name, tool, calls });
  }
  await untilUsed(runs, ids);
  const violations = await runPhases(
    runs,
    deployment,
    killNode,
    quick ? QUICK_REPLACEMENTS : REPLACEMENTS,
  );
  for (const violation of violations) print(`FAILED ${violation}`);
  print(violations.length === 0 ? 'tools: passed' : 'tools: failed');
  return violations.length === 0 ? 0 : 1;
}

const options = usageOrExit(parseOptions);
if (isIsolated) {
  // Exit with the parent, so that this process is never orphaned.
  process.stdin.once('end', () => process.exit(130)).resume();
  process.exit(await runTools(options));
}
const reason = whyNoNamespaces();
if (reason !== undefined) print(`tools: skipped: ${reason}`);
process.exitCode = reason === undefined ? await runIsolated(fileURLToPath(import.meta.url)) : 3;
