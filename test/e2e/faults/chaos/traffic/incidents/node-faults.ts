// Incidents in which one node fails, or the whole registry is unreachable (G9, G25, G26).
import {
  ControlPage,
  preloadPrefix,
  prepareControl,
} from '../../../../../support/harness/environments/control-page.ts';
import { NoEffect } from '../../../../../support/harness/faults/fault.ts';
import { REFRESH_MS } from './callers.ts';
import { AUTOPILOT_DEAD_MS, FIRST_NODE, type Fixture, TTL_MS, USUAL } from './fixture.ts';
import { dropping, FROM_CLIENTS, PORTS, REPLICA, RESOLVER_HOST, VOTERS } from './hosts.ts';
import { alsoUnprotected, type Incident, type Timing } from './incident.ts';

const HOUR_NS = 3600e9;
/** HAProxy needs two passing probes before it uses a node again. */
const READMIT_MS = 3000;
const REJOIN_MS = 45_000;

/** Moves all clients to the first node, and the leadership to `leader`. */
async function prepare(fixture: Fixture, { last }: Timing, leader: number): Promise<void> {
  await fixture.deploy(USUAL);
  await fixture.cluster.command(`transfer-leader n${leader}`);
  await fixture.gatherClients();
  await last(READMIT_MS);
}

/** The instances are replaced during a fault of the node that all clients use. */
const duringDeployment = (
  fault: (fixture: Fixture, meanwhile: () => Promise<void>) => Promise<void>,
): Incident =>
  alsoUnprotected({
    async run(fixture, timing) {
      await prepare(fixture, timing, timing.random.integer(1, 3));
      await fault(fixture, async () => {
        await fixture.replaceInstances();
        await timing.last(2000);
      });
      await fixture.cluster.untilCurrent(VOTERS);
    },
  });

export const NODE_FAULTS = {
  'node-frozen': duringDeployment(async ({ cluster }, meanwhile) => {
    cluster.signal(FIRST_NODE, 'SIGSTOP');
    await meanwhile();
    cluster.signal(FIRST_NODE, 'SIGCONT');
  }),

  'node-stopped': duringDeployment(async ({ cluster }, meanwhile) => {
    await Promise.all([cluster.stop([FIRST_NODE], 'SIGTERM'), meanwhile()]);
    cluster.launch([FIRST_NODE]);
  }),

  'node-isolated': duringDeployment((_, meanwhile) => {
    const peers = ['INPUT', 'OUTPUT'].map((chain) => `${chain} -p tcp --dport ${PORTS.peer}`);
    return dropping([FIRST_NODE], peers, meanwhile);
  }),

  /** A follower's clock steps past the expiry of the services' token. */
  'clock-ahead': alsoUnprotected({
    async run(fixture, timing) {
      const { workspace, cluster } = fixture;
      const page = new ControlPage(workspace.path('clock'));
      const prefix = preloadPrefix(await prepareControl(workspace.path()), page);
      await cluster.command('token change services --expires 1h');
      await cluster.stop([FIRST_NODE], 'SIGTERM');
      await cluster.start([FIRST_NODE], { prefix });
      await prepare(fixture, timing, 2);
      workspace.note(`the clock of ${FIRST_NODE} steps forward`);
      page.write('wallOffsetNs', 2 * HOUR_NS);
      await timing.last(TTL_MS + REFRESH_MS);
      if (page.read('wallServedOffsetNs') === 0) throw new NoEffect('the clock did not step');
      page.write('wallOffsetNs', 0);
      await cluster.command('token change services --expires 365d');
    },
  }),

  'hosts-off': alsoUnprotected({
    async run(fixture, { last }) {
      const { cluster } = fixture;
      await fixture.deploy(USUAL);
      await dropping(VOTERS, ['INPUT', 'OUTPUT'], async () => {
        await cluster.stop(VOTERS, 'SIGKILL');
        // By then, the kernel waits a minute between two SYNs of a connection attempt.
        await last(100_000);
      });
      await cluster.start(VOTERS);
      await last(TTL_MS + REFRESH_MS);
      await fixture.confirmRecovery();
    },
  }),

  /** The nodes still reach each other. */
  'clients-cut-off': {
    async run(fixture, { last }) {
      await fixture.deploy(USUAL);
      const matches = [...Object.values(FROM_CLIENTS), `INPUT -s ${RESOLVER_HOST}`];
      await dropping(VOTERS, matches, () => last(3 * TTL_MS));
      await last(REFRESH_MS);
      await fixture.confirmRecovery();
    },
  },

  /** Autopilot removes the callers' read replica, which then starts again with its data. */
  'replica-returns': alsoUnprotected({
    hasReplica: true,
    runsAlone: true,
    async run(fixture, { last }) {
      const { cluster, fleet } = fixture;
      await cluster.stop([REPLICA], 'SIGTERM');
      await last(2 * AUTOPILOT_DEAD_MS);
      await cluster.untilRemoved(REPLICA);
      cluster.launch([REPLICA]);
      // If it does not return, the callers show that.
      await cluster.untilCurrent([REPLICA], REJOIN_MS).catch(() => undefined);
      const old = fleet.instances;
      try {
        await fixture.untilUsed(await fleet.add(USUAL.flags, USUAL.count));
      } finally {
        await fleet.stop(old);
        await last(2000);
      }
    },
  }),
} as const satisfies Record<string, Incident>;
