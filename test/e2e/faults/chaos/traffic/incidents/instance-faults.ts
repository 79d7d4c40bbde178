// Incidents in which instances really stop or change roles, so that a last resort could be a dead
// instance or the wrong program (G27). They use the default TTL, and count from the fault.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../../../../src/shared/lib/assert.ts';
import { DEFAULT_TTL_MS } from '../../../../../../src/shared/model/instance/defaults.ts';
import { pollUntil } from '../../../../../support/poll.ts';
import { REFRESH_MS } from './callers.ts';
import { CHECKED, FIRST_NODE, type Fixture } from './fixture.ts';
import type { Server } from './fleet.ts';
import { CLIENT_HOST, PORTS, VOTERS } from './hosts.ts';
import { alsoUnprotected, type Incident } from './incident.ts';
import { TIMEOUT_MS } from './production-cluster.ts';

/** For a refused connection, and its confirmation by a second node. */
const PROBE_MS = 5000;
/**
 * After this time, no caller may use an instance that has missed its TTL. A default check takes at
 * most as long as the default TTL.
 */
const EXPIRY_MS = DEFAULT_TTL_MS + PROBE_MS + REFRESH_MS;
/** Longer than the timeout of a request. */
const OBSERVE_MS = 15_000;
/** Consul's API has no default. */
const CHECK_INTERVAL_MS = 2000;

const DEFAULTS = '--service payment --service-version v1';
const DEFAULT_CHECK = '--service payment --check http:/healthz';

/** One at a time, so that a busy host still sends the heartbeats of the others. */
async function deployTen(fixture: Fixture): Promise<void> {
  const { fleet, callers } = fixture;
  await fixture.deploy({ flags: DEFAULTS, count: 1 });
  while (fleet.instances.length < 10) await fleet.start(DEFAULTS);
  await callers.startCounting();
}

/** Deploys one instance and kills it. `reuse` gets its port at that moment. */
async function loseOnlyInstance(
  fixture: Fixture,
  flags: string,
  reuse: (port: number) => Promise<unknown>,
): Promise<void> {
  const { fleet, callers } = fixture;
  await fixture.deploy({ flags, count: 1 });
  const { id, port, program } = defined(fleet.instances[0], 'an instance runs');
  await callers.startCounting();
  callers.rightIds = [id];
  const reused = program.exited(TIMEOUT_MS).then(() => reuse(port));
  await Promise.all([fixture.crash(fleet.instances), reused]);
}

interface Reuse {
  readonly flags: string;
  /** When an unregistered program takes the port. Both times count from the crash. */
  readonly afterMs: number;
  /** By then, the TTL or the check could have made the instance a last resort. */
  readonly failedMs: number;
}

const portReused = ({ flags, afterMs, failedMs }: Reuse): Incident => ({
  runsAlone: true,
  withProtection: 'errors',
  withoutProtection: 'errors',
  async run(fixture, { last }) {
    const { fleet } = fixture;
    await loseOnlyInstance(fixture, flags, (port) => {
      // A program that passed the check would count as the instance, also without protection.
      fleet.setHealth({ status: 404 });
      const reuse = delay(afterMs).then(() => fleet.startUnregistered({ port }));
      return Promise.all([reuse, delay(failedMs)]);
    });
    await last(OBSERVE_MS);
  },
});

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
      await fixture.deploy({ flags: DEFAULTS, count: 2 });
      const remote = await fleet.start(DEFAULTS, { environment: await fixture.addWest() });
      const { instances } = fleet;
      const spare = await fleet.start('--service spare');
      const isMirrored = async () =>
        (await cluster.attempt('instances payment-west')).output.includes(remote.id);
      await pollUntil(isMirrored, { what: 'the mirror', everyMs: 1000 });
      await cluster.command('failover payment payment-west spare');
      await callers.startCounting();
      await fixture.crash(instances);
      callers.rightIds = [spare.id];
      await last(EXPIRY_MS);
    },
  }),

  /** Only the primary passes its check. The other database becomes the primary, and then the first. */
  'database-switches-back': alsoUnprotected({
    runsAlone: true,
    async run(fixture, { last }) {
      const { fleet, callers } = fixture;
      const [first, second] = [await fleet.startUnregistered(), await fleet.startUnregistered()];
      fleet.setHealth({ status: 503, except: first.id });
      for (const database of [first, second]) await registerThroughConsul(fixture, database);
      await fixture.untilUsed([first]);
      await fleet.stop(fleet.instances);
      await last(REFRESH_MS);
      await callers.startCounting();
      for (const primary of [second, first]) {
        await switchOver(fixture, primary);
        await last(OBSERVE_MS);
      }
    },
  }),

  /** The primary is demoted, and the standby is never promoted. */
  'database-not-promoted': {
    runsAlone: true,
    withProtection: 'errors',
    withoutProtection: 'errors',
    async run(fixture, { last }) {
      const { fleet, callers } = fixture;
      await fixture.deploy({ flags: DEFAULT_CHECK, count: 1 });
      fleet.setHealth({ status: 503, except: defined(fleet.instances[0], 'a primary').id });
      await fleet.start(DEFAULT_CHECK);
      await last(DEFAULT_TTL_MS);
      await callers.startCounting();
      await callers.detecting(async () => {
        callers.rightIds = [];
        fleet.setHealth({ status: 503 });
        await delay(EXPIRY_MS);
      });
      await last(OBSERVE_MS);
    },
  },

  /** The port is reused after a check every second has failed, and long before the TTL ends. */
  'port-reused-checked': portReused({
    flags: CHECKED,
    afterMs: 9000,
    failedMs: 3000 + PROBE_MS + REFRESH_MS,
  }),

  /** The check sees one or two refusals, and then fails with the other program's 404. */
  'port-reused-between-checks': portReused({
    flags: DEFAULT_CHECK,
    afterMs: 20_000,
    failedMs: EXPIRY_MS,
  }),

  /** The instance has no check, and the port is reused after its TTL. */
  'port-reused-unchecked': portReused({ flags: DEFAULTS, afterMs: EXPIRY_MS, failedMs: EXPIRY_MS }),

  /** Only the probes of the first second see a refusal. DNS caches still hold the address. */
  'port-reused-at-once': portReused({ flags: DEFAULTS, afterMs: 1000, failedMs: EXPIRY_MS }),

  /** A version with a share of 0 % registers on the port at once. */
  'port-reused-registered': {
    runsAlone: true,
    withProtection: 'errors',
    withoutProtection: 'errors',
    async run(fixture, { last }) {
      const { cluster, fleet } = fixture;
      await cluster.command('split payment v2=0');
      await loseOnlyInstance(fixture, DEFAULTS, (port) =>
        Promise.all([fleet.start(DEFAULTS.replace('v1', 'v2'), { port }), delay(EXPIRY_MS)]),
      );
      await last(OBSERVE_MS);
    },
  },

  /** Nine of ten instances lose their heartbeats and keep serving. Later the tenth crashes. */
  'last-healthy-dies': {
    runsAlone: true,
    async run(fixture, { last }) {
      const { fleet } = fixture;
      await deployTen(fixture);
      fleet.stopHeartbeats(fleet.instances.slice(1));
      await last(2 * DEFAULT_TTL_MS + REFRESH_MS);
      await fixture.crash(fleet.instances.slice(0, 1));
      await last(EXPIRY_MS);
    },
  },

  /** All instances lose their heartbeats and keep serving. A new one starts, and is stopped again. */
  'repair-rolled-back': {
    runsAlone: true,
    async run(fixture, { last }) {
      const { fleet } = fixture;
      await deployTen(fixture);
      fleet.stopHeartbeats(fleet.instances);
      await last(DEFAULT_TTL_MS + REFRESH_MS);
      const repair = await fleet.add(DEFAULTS, 1);
      await fixture.untilUsed(repair);
      await last(DEFAULT_TTL_MS + REFRESH_MS);
      await fleet.stop(repair);
      await last(OBSERVE_MS);
    },
  },
} as const satisfies Record<string, Incident>;
