// One run of a command check. Exit code 0 passes.
import { type ChildProcess, spawn } from 'node:child_process';
import type { CheckOutcome } from '../../agent/check-runner.ts';
import { OutputExcerpt } from '../../agent/output-excerpt.ts';
import { maskTokens } from '../../../shared/model/access/token-text.ts';
import type { CliContext } from '../context.ts';
import { spawnError } from '../run/process-host.ts';
import { signalGroup } from '../watch/handler-process.ts';

const MAX_OUTPUT_BYTES = 4096;

/** Never rejects. No process of the command's group outlives the run. */
export async function runCommandCheck(
  [file = '', ...args]: readonly string[],
  timeoutMs: number,
  environment: CliContext['environment'],
  stop: AbortSignal,
  hasNagiosCodes = false,
): Promise<CheckOutcome> {
  const env = { ...environment, ROLLCALL_TOKEN: undefined };
  let child: ChildProcess;
  try {
    child = spawn(file, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true, env });
    if (child.pid === undefined) throw await new Promise((resolve) => child.once('error', resolve));
  } catch (error) {
    return { result: 'failed', output: spawnError(file, error as NodeJS.ErrnoException).message };
  }
  const streams = [child.stdout, child.stderr];
  const captured = new OutputExcerpt(MAX_OUTPUT_BYTES);
  for (const stream of streams) stream?.on('data', (chunk: Buffer) => captured.add(chunk));
  const kill = (): void => signalGroup(child, 'SIGKILL');
  child.on('error', () => undefined).once('exit', kill);
  stop.addEventListener('abort', kill);
  let timer: NodeJS.Timeout | undefined;
  await new Promise((resolve) => {
    child.once('close', resolve);
    // Deferred, so that an exit during a pause of this process is seen first.
    timer = setTimeout(() => setImmediate(resolve), timeoutMs);
  });
  clearTimeout(timer);
  stop.removeEventListener('abort', kill);
  for (const stream of streams) stream?.destroy();
  const { exitCode: code, signalCode: signal } = child;
  const text = maskTokens(captured.text().trim());
  if (code === null && signal === null) {
    kill();
    return { result: 'failed', output: `timed out after ${timeoutMs} ms${text && `: ${text}`}` };
  }
  if (code === 0) return { result: 'passed', output: text };
  const output = text || (code === null ? `ended by ${signal}` : `exit code ${code}`);
  return { result: hasNagiosCodes && code === 1 ? 'warning' : 'failed', output };
}
