// Runs incidents on one fixture, and sends each result to its parent. It is the first process of
// its namespaces, so its exit ends every program. It exits after a failure, which may have left
// the fixture in any state.
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../../../../../../src/shared/lib/errors.ts';
import { seededRandom } from '../../../../../../../src/shared/lib/random.ts';
import { monotonicMs } from '../../../../../../support/monotonic-clock.ts';
import { INCIDENT_NAMES, INCIDENTS, type IncidentName } from '../catalog.ts';
import { Fixture } from '../fixture.ts';
import { hasPassed, judge, type Result } from '../results.ts';
import type { SequenceOptions } from '../seed.ts';
import { Workspace } from '../workspace.ts';

const JITTER_MS = 3000;

const options = JSON.parse(process.argv[2] ?? '') as SequenceOptions;
const { seed, names, isProtected, kinds } = options;
const workspace = new Workspace(options.main, options.directory);
const hasReplica = names.some((name) => INCIDENTS[name].hasReplica);
const fixture = new Fixture(workspace, { hasReplica, isProtected, kinds });
process.once('disconnect', () => process.exit(1));
process.once('SIGINT', () => process.exit(1));
process.once('exit', () => workspace.saveOutputs());

async function runIncident(name: IncidentName): Promise<Result> {
  // An incident has the same timing whichever others run.
  const random = seededRandom(seed * INCIDENT_NAMES.length + INCIDENT_NAMES.indexOf(name));
  const last = (minMs: number): Promise<void> => delay(minMs + random.integer(0, JITTER_MS));
  workspace.note(`INCIDENT ${name}`);
  const startMs = monotonicMs();
  const errors = await INCIDENTS[name].run(fixture, { random, last }).then(
    () => [],
    (error: unknown) => [messageOf(error)],
  );
  const calls = await fixture.callers.takeCalls();
  const { withProtection = 'success', withoutProtection = 'anything' } = INCIDENTS[name];
  const expectation = isProtected ? withProtection : withoutProtection;
  const trial = { incident: name, isProtected, expectation, kinds };
  return judge(trial, calls, { startMs, endMs: monotonicMs() }, errors);
}

await fixture.start(options.commands);
for (const name of names) {
  const result = await runIncident(name);
  await new Promise((sent) => process.send?.(result, sent));
  if (!hasPassed(result)) break;
}
process.exit(0);
