// Testbed self-test: a run leaves nothing on the host, whether it closes, fails, is interrupted, or
// is killed and cleaned up by the next run.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { pollUntil } from '../../../poll.ts';
import { compiled } from '../../../repository-root.ts';
import { expect, openCheckEnvironment } from './environment.ts';
import { leftoversOf } from './leftovers.ts';

const program = compiled('test/support/harness/environments/checks/programs/open-testbed.ts');

export const makeDirectory = (): string => mkdtempSync(join(tmpdir(), 'rollcall-faults-'));

interface Run {
  readonly owner: number;
  readonly directory: string;
  readonly exited: Promise<unknown[]>;
}

async function startRun(mode: 'hold' | 'throw'): Promise<Run> {
  const directory = makeDirectory();
  const child = spawn(process.execPath, [program, mode, directory], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const exited = once(child, 'exit');
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const { value } = await lines.next();
  expect(value === 'ready' && child.pid !== undefined, `a run of ${mode} ended early`);
  return { owner: child.pid, directory, exited };
}

/** Polls, because the kernel releases loop devices and dead processes with a delay. */
export async function expectNoLeaks(owner: number, directory: string): Promise<void> {
  let left: readonly string[] = [];
  await pollUntil(
    () => {
      left = leftoversOf(owner, directory);
      return left.length === 0;
    },
    { what: 'nothing to be left', timeoutMs: 5000, explain: () => left.join('\n') },
  );
  rmSync(directory, { recursive: true, force: true });
}

async function interrupted(): Promise<string> {
  const run = await startRun('hold');
  expect(leftoversOf(run.owner, run.directory).length > 0, 'no resources were detected');
  process.kill(run.owner, 'SIGINT');
  const [code, signal] = await run.exited;
  expect(signal === 'SIGINT', `it ended with ${String(code)} and ${String(signal)}`);
  await expectNoLeaks(run.owner, run.directory);
  return 'ended by SIGINT';
}

async function failed(): Promise<string> {
  const run = await startRun('throw');
  const [code] = await run.exited;
  expect(code === 1, `it ended with ${String(code)}`);
  await expectNoLeaks(run.owner, run.directory);
  return 'ended by an exception';
}

async function killed(): Promise<string> {
  const run = await startRun('hold');
  process.kill(run.owner, 'SIGKILL');
  await run.exited;
  const left = (): readonly string[] => leftoversOf(run.owner, run.directory);
  expect(left().length > 0, 'a killed run left nothing to clean up');
  await pollUntil(() => !left().some((entry) => entry.startsWith('process ')), {
    what: 'the servers to end with their harness',
    timeoutMs: 5000,
    explain: () => left().join('\n'),
  });
  const found = left().length;
  const directory = makeDirectory();
  const next = await openCheckEnvironment(directory);
  try {
    await expectNoLeaks(run.owner, run.directory);
  } finally {
    await next.close();
  }
  await expectNoLeaks(process.pid, directory);
  return `${found} resources leaked, the next run removed them`;
}

export const cleanupChecks = {
  'an interrupted run leaks nothing': interrupted,
  'a failed run leaks nothing': failed,
  'the next run cleans up after a killed run': killed,
};
