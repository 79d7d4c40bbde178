// Incidents in which all instances seem to fail, or one command would take them out of use.
import { defined } from '../../../../../../src/shared/lib/assert.ts';
import { NoEffect } from '../../../../../support/harness/faults/fault.ts';
import { pollUntil } from '../../../../../support/poll.ts';
import { REFRESH_MS } from './callers.ts';
import { CHECKED, type Fixture, type Release, TTL_MS, USUAL } from './fixture.ts';
import type { Instance } from './fleet.ts';
import { CLIENT_HOST } from './hosts.ts';
import { alsoUnprotected, type Incident } from './incident.ts';

const CHECK_FAILURES = 3;
const SELECTED: Release = {
  ...USUAL,
  flags: `--service pods --meta app=payment --ttl-ms ${TTL_MS}`,
};

const failures = ({ program }: Instance): number => program.count('heartbeat failed');

function untilChecksFail(instances: readonly Instance[], status: number): Promise<void> {
  const hasFailed = ({ program }: Instance) => program.count(`: ${status}\n`) >= CHECK_FAILURES;
  return pollUntil(() => instances.every(hasFailed), { what: 'failed checks', everyMs: 250 });
}

/** A command that would empty the service. It may be rejected, but only for that reason. */
const mistake = (
  args: string,
  undo: string,
  prepare: (fixture: Fixture) => Promise<void>,
): Incident => ({
  async run(fixture, { last }) {
    await prepare(fixture);
    const { succeeded, output } = await fixture.cluster.attempt(args);
    if (!succeeded && !(output.includes('payment') && output.includes('force')))
      throw new NoEffect(`rollcall ${args}: ${output}`);
    await last(REFRESH_MS);
    if (!succeeded) return;
    await fixture.cluster.command(undo);
    await fixture.confirmRecovery();
  },
});

export const SERVICE_FAULTS = {
  'split-to-zero': mistake('split payment v1=0', 'split payment --off --force', (fixture) =>
    fixture.deploy(USUAL),
  ),

  'last-host-maintenance': mistake(
    `maintenance on --host ${CLIENT_HOST}`,
    `maintenance off --host ${CLIENT_HOST}`,
    (fixture) => fixture.deploy(USUAL),
  ),

  'service-token-revoked': {
    async run(fixture, { last }) {
      const { cluster, fleet } = fixture;
      await fixture.deploy(USUAL);
      const before = fleet.instances.map(failures);
      await cluster.command('token revoke services');
      await last(TTL_MS + REFRESH_MS);
      if (fleet.instances.some((one, at) => failures(one) === before[at]))
        throw new NoEffect('an instance reported no failed heartbeat');
      await cluster.admit('services');
      await fixture.confirmRecovery();
    },
  },

  /** The operator means to add a permission, but replaces the callers' only one. */
  'caller-token-narrowed': {
    async run(fixture, { last }) {
      const { cluster } = fixture;
      await fixture.deploy(USUAL);
      await cluster.command('token change callers --allow read:default/ledger');
      await last(REFRESH_MS);
      await cluster.command('token change callers --allow read:default/payment');
      await fixture.confirmRecovery();
    },
  },

  'selector-misspelt': mistake(
    'define payment --select app=paymnet',
    'define payment --select app=payment',
    async (fixture) => {
      await fixture.cluster.command('define payment --select app=payment');
      await fixture.deploy(SELECTED);
    },
  ),

  /** The only instance denies the checks of the node that probes it, as an allow-list would. */
  'checks-denied-to-one-node': alsoUnprotected({
    async run(fixture, { last }) {
      const { fleet } = fixture;
      await fixture.deploy({ flags: CHECKED, count: 1 });
      const { program } = defined(fleet.instances[0], 'an instance runs');
      const [, onlyTo] = [...program.output.matchAll(/check from (\S+):/g)].at(-1) ?? [];
      fleet.setHealth({ status: 403, onlyTo: defined(onlyTo, 'a node checks the instance') });
      await pollUntil(() => program.count(': 403\n') > 0, { what: 'a denied check', everyMs: 250 });
      await last(CHECK_FAILURES * 1000 + REFRESH_MS);
      fleet.setHealth({ status: 200 });
    },
  }),

  'checks-fail-everywhere': {
    async run(fixture, { last }) {
      const { fleet } = fixture;
      await fixture.deploy({ flags: CHECKED, count: 2 });
      fleet.setHealth({ status: 404 });
      await untilChecksFail(fleet.instances, 404);
      await last(REFRESH_MS);
      fleet.setHealth({ status: 200 });
      await fixture.confirmRecovery();
    },
  },
} as const satisfies Record<string, Incident>;
