// Runs the `demo` profile with the commands of docs/operations/containers.md: three services
// register, one deregisters, one misses its heartbeats, and the watching client logs each change.
import { commandsOf } from '../../../support/harness/runbook.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { Trial } from './trial.ts';

/** Each part reads the client's log once, and the output must match all of these. */
const steps: readonly (readonly [part: string, expected: readonly RegExp[]])[] = [
  ['start', [1, 2, 3].map((n) => new RegExp(`put +payment/payment-${n} `))],
  ['graceful stop', [/remove +payment\/payment-2 {2}\(deregistered\)/]],
  ['TTL expiry', [/remove +payment\/payment-3 {2}\(ttl_expired\)/]],
];

const commands = (part: string): string => commandsOf('demo', part);

export async function runDemo({ cluster, print }: Trial): Promise<void> {
  for (const [part, expected] of steps) {
    await cluster.run(commands(part));
    let log = '';
    await pollUntil(
      async () => {
        log = await cluster.run(commands('read logs'));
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
  await cluster.run(commands('stop'));
  print('demo: the client saw three instances; one deregistered and one expired');
}
