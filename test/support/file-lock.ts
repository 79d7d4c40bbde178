// Mutual exclusion between processes, by flock(1). The kernel releases the lock of a killed process.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';

/** Runs `work` once no other call, in any process, holds the lock on `file`. */
export async function withFileLock<T>(file: string, work: () => Promise<T>): Promise<T> {
  mkdirSync(dirname(file), { recursive: true });
  // The shell holds the lock until its input ends.
  const holder = spawn('flock', [file, 'sh', '-c', 'echo; cat'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  await new Promise((resolve, reject) => {
    holder.stdout.once('data', resolve);
    holder.once('error', reject).once('close', () => reject(new Error(`cannot lock ${file}`)));
  });
  const released = once(holder, 'close');
  try {
    return await work();
  } finally {
    holder.stdin.end();
    await released;
  }
}
