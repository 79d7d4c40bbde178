// Incidents in which instances really stop or change roles, so that a last resort could be a dead
// instance or the wrong program (G27).
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../../../../src/shared/lib/assert.ts';
import { pollUntil } from '../../../../../support/poll.ts';
import { CHECKED, FIRST_NODE, type Fixture, TTL_MS, USUAL } from './fixture.ts';
import type { Server } from './fleet.ts';
import { CLIENT_HOST, PORTS, VOTERS } from './hosts.ts';
import { alsoUnprotected, type Incident, REFRESH_MS } from './incident.ts';

/** For a refused connection, and its confirmation by a second node. */
const PROBE_MS = 5000;
/** After this time, no caller may use an instance that has crashed. */
const DETECTION_MS = TTL_MS + PROBE_MS + REFRESH_MS;
/** Longer than the timeout of a request. */
const OBSERVE_MS = 15_000;
const CHECK_INTERVAL_MS = 2000;

/** One at a time, so that a busy host still sends the heartbeats of the others. */
async function growToTen({ fleet }: Fixture): Promise<void> {
  while (fleet.instances.length < 10) await fleet.start(USUAL.flags);
}

/** Kills the only instance, runs `meanwhile`, and waits for the detection. Resolves with its port. */
async function loseOnlyInstance(
  { fleet, callers }: Fixture,
  meanwhile?: (port: number) => Promise<unknown>,
): Promise<number> {
  const { port } = defined(fleet.instances[0], 'an instance runs');
  await callers.detecting(async () => {
    await fleet.stop(fleet.instances.slice(1));
    await fleet.crash(fleet.instances);
    // The successes so far would blur the comparison with the unprotected run.
    await callers.takeCalls();
    callers.rightIds = [];
    await meanwhile?.(port);
    await delay(DETECTION_MS);
  });
  return port;
}

async function registerThroughConsul({ cluster }: Fixture, { id, port }: Server): Promise<void> {
  const token = readFileSync(cluster.environmentOf('services', VOTERS).ROLLCALL_TOKEN, 'utf8');
  const check = {
    HTTP: `http://${CLIENT_HOST}:${port}/healthz`,
    Interval: `${CHECK_INTERVAL_MS}ms`,
  };
  const sent = request(`https://${FIRST_NODE}:${PORTS.consul}/v1/agent/service/register`, {
    method: 'PUT',
    ca: readFileSync(cluster.ca),
    headers: { 'x-consul-token': token },
  }).end(
    JSON.stringify({ ID: id, Name: 'payment', Address: CLIENT_HOST, Port: port, Check: check }),
  );
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`the registration of ${id} failed: ${body}`);
}

/** Demotes one database before it promotes the other, so for a moment both fail their checks. */
const switchOver = ({ fleet, callers }: Fixture, { id, program }: Server): Promise<void> =>
  callers.detecting(async () => {
    const passes = program.count(': 200\n');
    callers.rightIds = [id];
    fleet.setHealth({ status: 503 });
    await delay(2 * CHECK_INTERVAL_MS);
    fleet.setHealth({ status: 503, except: id });
    await program.prints(': 200\n', passes + 2);
    await delay(REFRESH_MS);
  });

export const INSTANCE_FAULTS = {
  /** The service dies in both datacenters, and the second failover service is healthy. */
  'failover-to-dead-datacenter': alsoUnprotected({
    runsAlone: true,
    async run(fixture, { last }) {
      const { cluster, fleet, callers } = fixture;
      const remote = await fleet.start(USUAL.flags, { environment: await fixture.addWest() });
      const { instances } = fleet;
      const spare = await fleet.start('--service spare');
      const isMirrored = async () =>
        (await cluster.attempt('instances payment-west')).output.includes(remote.id);
      await pollUntil(isMirrored, { what: 'the mirror', everyMs: 1000 });
      await cluster.command('failover payment payment-west spare');
      await callers.detecting(async () => {
        await fleet.crash(instances);
        await delay(DETECTION_MS);
      });
      callers.rightIds = [spare.id];
      await last(OBSERVE_MS);
    },
  }),

  /** Only the primary passes its check. The other database becomes the primary, and then the first. */
  'database-switches-back': alsoUnprotected({
    runsAlone: true,
    async run(fixture, { last }) {
      const { fleet } = fixture;
      const [first, second] = [await fleet.startUnregistered(), await fleet.startUnregistered()];
      fleet.setHealth({ status: 503, except: first.id });
      for (const database of [first, second]) await registerThroughConsul(fixture, database);
      await fixture.untilUsed([first]);
      await fleet.stop(fleet.instances);
      for (const primary of [second, first]) {
        await switchOver(fixture, primary);
        await last(OBSERVE_MS);
      }
    },
  }),

  /** The nodes have reached the instance before, so a refusal after its TTL ends its last resort. */
  'port-reused-checked': {
    runsAlone: true,
    withProtection: 'errors',
    withoutProtection: 'errors',
    async run(fixture, { last }) {
      await fixture.deploy({ flags: `${CHECKED} --ttl-ms ${TTL_MS}`, count: 1 });
      const port = await loseOnlyInstance(fixture);
      // A program that passed the check would count as the instance, also without protection.
      fixture.fleet.setHealth({ status: 404 });
      await fixture.fleet.startUnregistered({ port });
      await last(OBSERVE_MS);
    },
  },

  /**
   * Without a check, a refusal could come from a firewall. The last resort ends only when a probe
   * finds the port open again, and until then responses are wrong. The guide names this exception.
   */
  'port-reused-unchecked': {
    runsAlone: true,
    withProtection: 'errors',
    withoutProtection: 'errors',
    async run(fixture, { last }) {
      const port = await loseOnlyInstance(fixture);
      await fixture.callers.detecting(async () => {
        await fixture.fleet.startUnregistered({ port });
        await delay(PROBE_MS + REFRESH_MS);
      });
      await last(OBSERVE_MS);
    },
  },

  /** A version with a share of 0 % gets the port at once, so every probe finds it open. */
  'port-reused-registered': {
    runsAlone: true,
    withProtection: 'errors',
    async run(fixture, { last }) {
      const { cluster, fleet } = fixture;
      await cluster.command('split payment v2=0');
      await loseOnlyInstance(fixture, (port) =>
        fleet.start(USUAL.flags.replace('v1', 'v2'), { port }),
      );
      await last(OBSERVE_MS);
    },
  },

  /** Nine of ten instances lose their heartbeats and keep serving. Later the tenth crashes. */
  'last-healthy-dies': {
    runsAlone: true,
    async run(fixture, { last }) {
      const { fleet, callers } = fixture;
      await growToTen(fixture);
      fleet.stopHeartbeats(fleet.instances.slice(1));
      await last(4 * TTL_MS);
      await callers.detecting(async () => {
        await fleet.crash(fleet.instances.slice(0, 1));
        await delay(DETECTION_MS);
      });
      await last(OBSERVE_MS);
    },
  },

  /** All instances lose their heartbeats and keep serving. A new one starts, and is stopped again. */
  'repair-rolled-back': {
    runsAlone: true,
    async run(fixture, { last }) {
      const { fleet } = fixture;
      await growToTen(fixture);
      fleet.stopHeartbeats(fleet.instances);
      await last(TTL_MS + REFRESH_MS);
      const repair = await fleet.add(USUAL.flags, 1);
      await fixture.untilUsed(repair);
      await last(2 * TTL_MS);
      await fleet.stop(repair);
      await last(OBSERVE_MS);
    },
  },
} as const satisfies Record<string, Incident>;
