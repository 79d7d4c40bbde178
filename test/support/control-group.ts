// A control group below that of the test, for the processes that the test starts.
import { mkdirSync, readFileSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { readProcessFile } from '../../src/programs/cli/run/process-table.ts';
import { pollUntil } from './poll.ts';

/** `enter` is a shell command. Undefined without a writable hierarchy, or without CAP_SYS_NICE. */
export function controlGroup(
  name: string,
): ({ readonly enter: string } & AsyncDisposable) | undefined {
  const [, root] = /^\S+ (\S+) cgroup2 rw/m.exec(readFileSync('/proc/mounts', 'utf8')) ?? [];
  if (root === undefined || readProcessFile(1, 'timerslack_ns') === '') return undefined;
  const [, own = ''] = /^0::(.*)/m.exec(readProcessFile('self', 'cgroup')) ?? [];
  const path = join(root, own, name);
  const members = join(path, 'cgroup.procs');
  mkdirSync(path);
  return {
    enter: `echo $$ >${members};`,
    async [Symbol.asyncDispose]() {
      await pollUntil(() => readFileSync(members, 'utf8') === '', { what: `an empty ${name}` });
      rmdirSync(path);
    },
  };
}
