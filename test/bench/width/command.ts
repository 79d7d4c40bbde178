// Runs a command line of the CLI as a process, and reports its output size and resource usage.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NO_DNS_QUERIES } from '../../support/loopback-only.ts';
import { pollUntil } from '../../support/poll.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
import { SpawnedProgram } from '../../support/spawned-program.ts';
import { expand, type Fixture } from './fixture.ts';
import type { Action, Outcome, Sample, Step } from './sample.ts';

const MAIN = join(repositoryRoot(), 'dist/cli/main.js');
const USAGE_PROGRAM = new URL('./programs/usage.js', import.meta.url).href;
const TIMEOUT_MS = 90_000;

interface CommandOptions {
  /**
   * For a command that keeps running: it gets SIGTERM once its output has this text, or once
   * this action succeeds.
   */
  readonly until?: string | Action;
  /** Default: 0. */
  readonly exitCode?: number;
  /** The command gets no address or credentials of the cluster. */
  readonly isAnonymous?: true;
}

async function runCommand(
  fixture: Fixture,
  line: string,
  { until, exitCode = 0, isAnonymous }: CommandOptions,
): Promise<Outcome> {
  const usageFile = join(fixture.directory, 'usage.json');
  const env = {
    ...(!isAnonymous && fixture.environment),
    ...NO_DNS_QUERIES,
    WIDTH_USAGE: usageFile,
  };
  const args = expand(fixture, line).split(' ');
  using program = new SpawnedProgram([process.execPath, '--import', USAGE_PROGRAM, MAIN, ...args], {
    env,
    cwd: fixture.directory,
  });
  const exited = program.exited(TIMEOUT_MS);
  if (until !== undefined) {
    let hasExited = false;
    const isDone = async (): Promise<boolean> =>
      hasExited ||
      (typeof until === 'string' ? program.output.includes(until) : !!(await until.run(fixture)));
    void exited.catch(() => undefined).then(() => (hasExited = true));
    await pollUntil(isDone, {
      what: line,
      everyMs: 100,
      explain: () => program.output.slice(-400),
    });
    program.kill('SIGTERM');
  }
  const status = await exited;
  if (status !== exitCode)
    throw new Error(`${line}: exit ${status}: ${program.output.slice(-400)}`);
  const usage = JSON.parse(readFileSync(usageFile, 'utf8')) as NodeJS.ResourceUsage;
  const cpuMs = (usage.userCPUTime + usage.systemCPUTime) / 1000;
  return {
    resultBytes: program.output.length,
    client: { cpuMs, peakMegabytes: usage.maxRSS / 1024 },
  };
}

/** `line` follows `rollcall`, and is split at spaces. */
export const command = (line: string, options: CommandOptions = {}): Action => ({
  label: `rollcall ${line}`,
  run: (fixture) => runCommand(fixture, line, options),
});

/** A command that does not call the cluster. */
export const localCommand = (line: string, options: CommandOptions = {}): Sample => ({
  ...command(line, { ...options, isAnonymous: true }),
  isLocal: true,
});

/** Writes a JSON file to the working directory of commands. */
export const jsonFile =
  (name: string, content: unknown): Step =>
  ({ directory }) =>
    writeFileSync(join(directory, name), JSON.stringify(content));
