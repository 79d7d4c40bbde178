// The CPU time of short commands and of a node until it is ready, beside that of bare Node.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { defined } from '../../../src/shared/lib/assert.ts';
import { allocateAddresses, serverCommand } from '../../support/process-cluster.ts';
import { SpawnedProgram } from '../../support/spawned-program.ts';
import { cpuSeconds, exitedChildrenSeconds } from '../load/process-cpu.ts';
import { figure, type Workload } from './workload.ts';

const BARE = 'bare Node';

async function commandSeconds(...args: readonly string[]): Promise<number> {
  const before = exitedChildrenSeconds();
  await promisify(execFile)(process.execPath, args, { timeout: 60_000 });
  return exitedChildrenSeconds() - before;
}

/** Starts a new cluster of one node, and reads its CPU time at the `ready` log event. */
async function nodeSeconds(main: string, ...flags: readonly string[]): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-startup-'));
  try {
    const addresses = await allocateAddresses(directory, 'n1');
    const members = ['--initial-members', `n1=${addresses.peerAddress}`];
    let seconds: number | undefined;
    const onLine = (line: string): void => {
      if (line.includes('"event":"ready"')) seconds = cpuSeconds([node.pid]);
    };
    const command = [...serverCommand(addresses, main, []), ...members, ...flags];
    using node = new SpawnedProgram(command, { onLine });
    await node.until('the node to be ready', () => seconds !== undefined);
    node.kill('SIGKILL');
    await node.exited();
    return defined(seconds, 'the node was ready');
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

export const startup: Workload = {
  name: 'startup',
  summary: 'CPU of --version, services and a node until it is ready, beside bare Node',
  inFlight: [10],
  nodes: 1,
  peers: [],
  run: async (target, { inFlight: runs }) => {
    const main = defined(target.main, 'the target is a build of Rollcall');
    // Node parses that bundle at every start, which would inflate bare Node and hide the rest.
    delete process.env['NODE_EXTRA_CA_CERTS'];
    const cases = Object.entries({
      [BARE]: () => commandSeconds('-e', '0'),
      '--version': () => commandSeconds(main, '--version'),
      services: () => commandSeconds(main, 'services', '--endpoints', target.addresses.join()),
      'node until ready': () => nodeSeconds(main),
      'node with HTTP until ready': () => nodeSeconds(main, '--listen-http', '127.0.0.1:0'),
    });
    const totals = new Map<string, number>();
    for (let run = 0; run < runs; run++) {
      for (const [name, measure] of cases)
        totals.set(name, (totals.get(name) ?? 0) + (await measure()));
    }
    const bare = defined(totals.get(BARE), 'there was a run');
    const figures = [...totals].flatMap(([name, total]) => [
      figure(`${name}: CPU`, (1000 * total) / runs, 'ms', 'lower'),
      ...(name === BARE ? [] : [figure(`${name} ÷ ${BARE}`, total / bare, '', 'lower')]),
    ]);
    return { void: undefined, figures };
  },
};
