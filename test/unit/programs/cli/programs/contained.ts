// Runs its arguments as `run --single` does, without a registry. Each line of input is a signal for
// the program, `start` for another run of it, or the time until the deadline in milliseconds.
import { createInterface } from 'node:readline';
import { Containment } from '../../../../../src/programs/cli/run/containment.ts';
import { processHost } from '../../../../../src/programs/cli/run/process-host.ts';
import type { RunningProgram } from '../../../../../src/programs/cli/run/program-host.ts';

const log = (line: string): void => void process.stdout.write(`${line}\n`);
const args = process.argv.slice(2);
const containment = new Containment(args, log);
let program: RunningProgram | undefined;

async function obey(line: string): Promise<void> {
  if (line === 'start') {
    program = await processHost.start(args, { containment, onOrphans: () => log('orphans') });
    void program.ended.then((code) => log(`ended with ${code}`));
  } else if (line === 'close') containment.close();
  else if (line === 'SIGKILL') program?.kill(line, 'all');
  else if (line === 'SIGTERM') program?.kill(line);
  else containment.killIn(() => Number(line));
  log(`done: ${line}`);
}

createInterface(process.stdin).on('line', (line) => void obey(line));
