// Resident memory of running processes, from /proc.
import { readFileSync } from 'node:fs';

/** Total resident memory of these processes in megabytes, including mapped files. */
export const residentMegabytes = (pids: readonly number[]): number =>
  pids.reduce((sum, pid) => {
    const status = readFileSync(`/proc/${pid}/status`, 'utf8');
    return sum + Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]) / 1024;
  }, 0);
