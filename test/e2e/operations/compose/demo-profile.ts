// Runs the `demo` profile with its released commands: three services register, one deregisters,
// one misses its heartbeats, and the watching client logs each change.
import { pollUntil } from '../../../support/poll.ts';
import { assertResembles, stepsOf, TOURS } from '../../package/readme/transcript.ts';
import type { Trial } from './trial.ts';

/** Each part reads the client's log once, and the output must match all of these. */
const steps: readonly (readonly [part: string, expected: readonly RegExp[]])[] = [
  ['up -d', [1, 2, 3].map((n) => new RegExp(`put +payment/payment-${n} `))],
  ['stop payment-2', [/remove +payment\/payment-2 {2}\(deregistered\)/]],
  ['kill payment-3', [/remove +payment\/payment-3 {2}\(ttl_expired\)/]],
];

const commands = (part: string): string =>
  `docker compose -f docker-compose.cluster.yml --profile demo ${part}`;

export async function runDemo({ cluster, print }: Trial): Promise<void> {
  for (const [part, expected] of steps) {
    await cluster.run(commands(part));
    let log = '';
    await pollUntil(
      async () => {
        log = await cluster.run(commands('logs payment-caller'));
        return expected.every((line) => line.test(log));
      },
      {
        what: `the client to log ${expected.join(', ')}`,
        timeoutMs: 30_000,
        everyMs: 500,
        explain: () => log,
      },
    );
  }
  await cluster.run(commands('down'));
  print('demo: the client saw three instances; one deregistered and one expired');
}

/** docs/start.md starts the same profile. */
export async function runReadmeCluster({ cluster, print }: Trial): Promise<void> {
  for (const step of stepsOf(TOURS, '--profile demo'))
    assertResembles(await cluster.run(step.command), step);
  print("start.md: the cluster's status is as shown");
}
