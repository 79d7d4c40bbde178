// Incidents in which the cluster's data is lost while the instances and their callers keep running.
import { pollUntil } from '../../../../../support/poll.ts';
import { REFRESH_MS } from './callers.ts';
import { EARLY_BACKUP, type Fixture, type Release, TTL_MS, USUAL } from './fixture.ts';
import { VOTERS } from './hosts.ts';
import type { Incident, Timing } from './incident.ts';

const BACKUP = 'registry.backup';
const FLAG = '--replaces-lost-cluster';
/** With a heartbeat every 20 s, the callers reach the new cluster before the instances do. */
const SLOW_HEARTBEATS: Release = { ...USUAL, flags: '--service payment --ttl-ms 60000' };

/** Resolves once every instance has registered with the cluster that `replace` starts. */
async function loseCluster(
  { cluster, fleet }: Fixture,
  { last }: Timing,
  replace: () => Promise<void>,
): Promise<void> {
  const registrations = (): readonly number[] =>
    fleet.instances.map(({ program }) => program.count(' again\n'));
  const before = registrations();
  await cluster.lose();
  await last(0);
  await replace();
  const areBack = (): boolean => registrations().every((count, at) => count !== before[at]);
  await pollUntil(areBack, { what: 'the instances to register again', everyMs: 250 });
}

export const RESTORES = {
  /** The backup has only instances that have stopped since. */
  'restore-old-instances': {
    async run(fixture, timing) {
      const { cluster } = fixture;
      await fixture.deploy(USUAL);
      await cluster.command(`snapshot save ${BACKUP}`);
      await fixture.replaceInstances();
      await loseCluster(fixture, timing, () => cluster.restore(BACKUP));
      await timing.last(TTL_MS);
      await fixture.confirmRecovery();
    },
  },

  /** The canary release of docs/guides/routing.md, with a backup at its start. */
  'restore-old-split': {
    async run(fixture, timing) {
      const { cluster, fleet } = fixture;
      await fixture.deploy(USUAL);
      const v1 = fleet.instances;
      await cluster.command('split payment v2=0');
      await cluster.command(`snapshot save ${BACKUP}`);
      const v2 = await fleet.add(USUAL.flags.replace('v1', 'v2'), USUAL.count);
      // The new instances may still be starting.
      await cluster.command('split payment v2=100 --force');
      await fixture.untilUsed(v2);
      await fleet.stop(v1);
      await cluster.command('split payment --off');
      await loseCluster(fixture, timing, () => cluster.restore(BACKUP));
      await timing.last(TTL_MS + REFRESH_MS);
      await cluster.command('split payment --off --force');
      await fixture.confirmRecovery();
    },
  },

  'restore-before-service': {
    async run(fixture, timing) {
      await fixture.deploy(SLOW_HEARTBEATS);
      await loseCluster(fixture, timing, () => fixture.cluster.restore(EARLY_BACKUP));
      await fixture.confirmRecovery();
    },
  },

  /** There is no backup. The operator admits the callers before the services. */
  'empty-cluster': {
    async run(fixture, timing) {
      const { cluster } = fixture;
      await fixture.deploy(SLOW_HEARTBEATS);
      // Release 0.4.0 lacks the flag.
      const flags = (await cluster.attempt('server --help')).output.includes(FLAG) ? [FLAG] : [];
      await loseCluster(fixture, timing, async () => {
        await cluster.start(VOTERS, { flags });
        await cluster.bootstrap();
        await cluster.admitCallers();
        await timing.last(REFRESH_MS);
        await cluster.admit('services');
      });
      await fixture.confirmRecovery();
    },
  },
} as const satisfies Record<string, Incident>;
