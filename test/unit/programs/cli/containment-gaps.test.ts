// The warnings of `run --single` about programs that it cannot contain.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { containmentGaps } from '../../../../src/programs/cli/run/containment-gaps.ts';
import { tempDir } from '../../../support/disposable.ts';

const markers = { variable: 'ROLLCALL_RUN_TEST', lockLimit: '1', timerSlack: undefined };

test.for([
  ['docker run --rm billing', 'docker can hand'],
  ['sh -c cd /srv && /usr/bin/systemd-run ./billing', 'systemd-run can hand'],
  ['pm2 start billing.js', 'pm2 can hand'],
  ['sh -c echo ./billing | at now', 'at can hand'],
  ['sudo -u app ./billing', 'sudo'],
  ['pm2-runtime billing.js --start at noon', undefined],
] as const)('warns at the start about what it cannot stop in: %s', ([line, warning]) => {
  const gaps = containmentGaps(line.split(' '), markers).filter(
    (gap) => !/^(?:without \/proc|hidepid)/.test(gap),
  );
  expect(gaps).toEqual(warning === undefined ? [] : [expect.stringContaining(warning)]);
});

test('warns of the commands in a shell script, but not of its comments', () => {
  using directory = tempDir('script');
  const script = join(directory.path, 'start');
  writeFileSync(script, '#!/bin/sh\n# Not for docker\nsu - app -c ./billing\n');
  const gaps = containmentGaps([script], markers).join('\n');
  expect([/\bsu\b/.test(gaps), gaps.includes('docker')]).toEqual([true, false]);
});
