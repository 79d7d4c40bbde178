// Runs host programs such as ip, iptables and mount. Errors include the program's output.
import { execFile, spawnSync } from 'node:child_process';

/** Runs a program and returns its output. Rejects if it fails or times out. */
export function run(
  program: string,
  args: readonly string[],
  input = '',
  timeoutMs = 30_000,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(program, args, { timeout: timeoutMs }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${program} ${args.join(' ')}: ${stderr.trim() || error.message}`));
    });
    // A program that exits without reading closes the pipe; its exit code reports the failure.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(input);
  });
}

/** A synchronous `run`, for use during process exit. Returns '' on failure. */
export function runSync(program: string, args: readonly string[]): string {
  const { status, stdout } = spawnSync(program, args, { encoding: 'utf8', timeout: 30_000 });
  return status === 0 ? stdout : '';
}

/** Returns why a program is unavailable, or undefined if it is available. */
export function whyNoProgram(program: string): string | undefined {
  const found = runSync('sh', ['-c', 'command -v "$0"', program]);
  return found === '' ? `${program} is not installed` : undefined;
}
