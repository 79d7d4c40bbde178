// How the probe process's exit is interpreted. Only crashes that corrupt files can cause count
// against the state.
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { detectCrash } from '../../../../src/core/storage/state/state-probe.ts';
import { tempDirForAll } from '../../../support/hooks.ts';

/**
 * A LevelDB stand-in that ends its process as the "directory" name specifies, and counts its runs.
 */
const library = `
const { appendFileSync } = require('node:fs');
const [, how] = /([^/]+)$/.exec(process.argv[2]);
const counted = () => appendFileSync(process.argv[2], '.');
const end = () => {
  if (how === 'once-SIGTERM') {
    counted();
    if (require('node:fs').readFileSync(process.argv[2], 'utf8').length > 1) return process.exit(0);
    return process.kill(process.pid, 'SIGTERM');
  }
  counted();
  if (how === 'memory') {
    process.stderr.write("terminate called after throwing an instance of 'std::bad_alloc'");
    return process.kill(process.pid, 'SIGABRT');
  }
  process.kill(process.pid, how.replace('early-', ''));
};
if (how.startsWith('early-')) end();
exports.ClassicLevel = class {
  async open() {
    end();
    await new Promise((resolve) => setTimeout(resolve, 60_000));
  }
};
`;

const root = tempDirForAll('probe');
beforeAll(() => writeFile(join(root, 'library.cjs'), library));

/** Returns the probe's verdict and the number of processes started. */
async function probe(how: string): Promise<readonly [string | undefined, number]> {
  const path = join(root, how);
  const crash = await detectCrash(path, { library: join(root, 'library.cjs') });
  return [crash, (await readFile(path, 'utf8')).length];
}

describe('the probe process', () => {
  test.for(['SIGABRT', 'SIGSEGV', 'SIGBUS', 'SIGILL', 'SIGFPE', 'SIGTRAP'])(
    'dying of %s marks the state as corrupt',
    async (signal) => {
      const [crash, processes] = await probe(signal);
      expect(crash).toContain(`LevelDB crashed with ${signal}`);
      expect(processes).toBe(1);
    },
  );

  test.for(['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGKILL', 'SIGQUIT', 'SIGXCPU', 'SIGSYS'])(
    'being killed by %s on every attempt is inconclusive',
    async (signal) => {
      expect(await probe(signal)).toEqual([undefined, 3]);
    },
  );

  test('is retried after being killed once', async () => {
    expect(await probe('once-SIGTERM')).toEqual([undefined, 2]);
  });

  test('running out of memory or dying before it reads is inconclusive', async () => {
    expect(await probe('memory')).toEqual([undefined, 3]);
    expect(await probe('early-SIGABRT')).toEqual([undefined, 3]);
  });
});

test('failing to start is inconclusive, however the failure is reported', async () => {
  // The first fails with an error event; the second throws.
  for (const program of [join(root, 'missing'), 'no\0program']) {
    expect(await detectCrash(root, { program })).toBeUndefined();
  }
});
