// Checks each cell of "Library support" in docs/reference/client-protocol.md against its library.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import type { Scenario, Setup } from './fixture.ts';
import { only } from './installation.ts';
import { cacheFile, learnedMembers, lostState } from './node-faults.ts';
import { hostAndCheck } from './registration.ts';
import { accumulation, callPolicy, refusedConnections, sentRequests } from './requests.ts';
import { heldRequests } from './restart.ts';
import { missingPermission } from './settings.ts';

export const FEATURES: Readonly<Record<string, Scenario>> = {
  'Member discovery': learnedMembers,
  Probation: lostState,
  'Cache file': cacheFile,
  'Wildcard host and check fields': hostAndCheck,
  'Missing permission in errors': missingPermission,
  'Retry of refused connections': refusedConnections,
  'Retry of idempotent requests only': sentRequests,
  'Call policy': callPolicy,
  'Avoidance of a frozen instance': accumulation,
  'Wait for a successor': heldRequests,
};

/** The cells by feature and by the library's name in lower case. */
export function supportTable(): ReadonlyMap<string, Readonly<Record<string, string>>> {
  const page = readFileSync(join(repositoryRoot(), 'docs/reference/client-protocol.md'), 'utf8');
  const table = defined(/^\| Feature [^]*?(?=\n\n)/m.exec(page)?.[0], 'the page has the table');
  const [head = [], , ...rows] = table.split('\n').map((line) => line.slice(2, -2).split(' | '));
  const cellsOf = (row: readonly string[]): Record<string, string> =>
    Object.fromEntries(head.map((library, at) => [library.toLowerCase(), row[at] ?? '']));
  return new Map(rows.map((row) => [row[0] ?? '', cellsOf(row)]));
}

/** The feature's scenario must pass for each "yes", and fail for each "no". */
export async function verifyRow(feature: string, setup: Setup): Promise<void> {
  const cells = defined(supportTable().get(feature), 'the feature has a row');
  const cellOf = (driver: string): string | undefined =>
    cells[driver === 'asyncio' ? 'python' : driver];
  const run = (names: readonly string[]): Promise<void> =>
    defined(FEATURES[feature], feature)({ ...setup, drivers: only(setup.drivers, names) });
  const drivers = Object.keys(setup.drivers);
  const supporting = drivers.filter((name) => cellOf(name) === 'yes');
  if (supporting.length > 0) await run(supporting);
  for (const name of drivers.filter((one) => !supporting.includes(one))) {
    assert.equal(cellOf(name), 'no', `the cell of ${name}`);
    await assert.rejects(run([name]), new RegExp(name), `${name} supports this feature`);
  }
}
