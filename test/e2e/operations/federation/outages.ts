// Trials in which the source or the mirror fails, while a local service is under load.
import { randomUUID } from 'node:crypto';
import { assert } from '../../../../src/shared/lib/assert.ts';
import { type Federation, type Observation, STALE_AFTER_MS } from './federation.ts';

/** The records are renewed every sixth of their TTL, after a read that takes up to a second. */
const EARLIEST_EXPIRY_MS = (STALE_AFTER_MS * 5) / 6 - 3000;
/** Allows for a busy host. */
const LATEST_EXPIRY_MS = STALE_AFTER_MS + 3000;
/** Enough to engage the expiry brake, which must not keep them in rotation. */
const CARTS = Array.from({ length: 20 }, (_, at) => `cart-${String(at).padStart(2, '0')}`);

const listOf = (ids: readonly string[], suffix = ''): string =>
  ids.map((id) => `west:${id}${suffix}`).join(' ');

export interface Outage {
  readonly begin: (federation: Federation) => Promise<unknown>;
  readonly end: (federation: Federation) => Promise<unknown>;
  /** West accepts writes during the outage. */
  readonly isWritable: boolean;
}

export const cutLink: Outage = {
  begin: async ({ link }) => link.forEach((relay) => relay.partition()),
  end: async ({ link }) => link.forEach((relay) => relay.heal()),
  isWritable: true,
};

/** The mirror's node stays up, and keeps sending progress notifications. */
export const lostQuorum: Outage = {
  begin: ({ west }) => Promise.all(west.cluster.nodes.slice(1).map((node) => node.kill())),
  end: async ({ west }) => {
    for (const node of west.cluster.nodes) node.start();
    await west.cluster.waitForLeader();
  },
  isWritable: false,
};

export const revokedToken: Outage = {
  begin: ({ west }) => west.client.access.revoke({ name: 'east', request_id: 'revoke' }),
  end: (federation) => federation.issueToken('east-2'),
  isWritable: true,
};

/** Runs `trial` while `cart` fails over to west, and checks that `payment` is unaffected. */
async function withLocalLoad(
  federation: Federation,
  trial: (cart: Observation) => Promise<string>,
): Promise<string> {
  const { east, west } = federation;
  for (const id of CARTS) await west.put('cart', id);
  await east.put('cart-spare', 'spare');
  await east.cli('failover cart cart-west cart-spare');
  await east.serve('payment-1');
  const payment = federation.observe('payment');
  await payment.shows('payment-1');
  const { length } = payment.lists;
  federation.startLoad();
  await federation.untilServedBy('payment-1');
  const summary = await trial(federation.observe('cart'));
  assert(payment.lists.length === length, `payment changed: ${payment.lists.join(' | ')}`);
  return `${summary}; local service: ${await federation.finishLoad()}`;
}

/** Waits for the failover to the next service, and checks its time. */
async function expectExpiry(cart: Observation, beganMs: number): Promise<string> {
  const { length } = cart.lists;
  await cart.shows('spare@cart');
  const tookMs = performance.now() - beganMs;
  const took = `out of rotation after ${(tookMs / 1000).toFixed(1)} s`;
  assert(tookMs >= EARLIEST_EXPIRY_MS && tookMs <= LATEST_EXPIRY_MS, took);
  assert(!cart.lists.slice(length).includes(''), 'a watcher saw an empty list');
  return took;
}

export const surviveOutage = (federation: Federation, outage: Outage): Promise<string> =>
  withLocalLoad(federation, async (cart) => {
    const { west } = federation;
    await federation.startMirror('synced');
    await cart.shows(listOf(CARTS, '@cart'));
    await outage.begin(federation);
    const expiry = expectExpiry(cart, performance.now());
    const [removed = '', ...kept] = CARTS;
    const change = async (): Promise<void> => {
      const request = { instance_id: removed, request_id: randomUUID() };
      await west.client.deregister({ ...request, drain: { timeout_ms: 1000 } });
      await west.put('cart', 'cart-new');
    };
    const meanwhile = async (): Promise<void> => {
      if (outage.isWritable) await change();
      await federation.untilState('disconnected');
      assert(cart.lists.at(-1) === listOf(CARTS, '@cart'), 'the last known state was not kept');
    };
    const [took] = await Promise.all([expiry, meanwhile()]);
    await federation.untilState('stale');
    const { length } = cart.lists;

    await outage.end(federation);
    const endedMs = performance.now();
    if (!outage.isWritable) await change();
    await cart.shows(listOf([...kept, 'cart-new'], '@cart'));
    const back = `back after ${((performance.now() - endedMs) / 1000).toFixed(1)} s`;
    const isRevived = cart.lists.slice(length).some((list) => list.includes(removed));
    assert(!outage.isWritable || !isRevived, `${removed} returned although it was removed`);
    await federation.untilState('synced');
    return `${took}, ${back}`;
  });

export const surviveKills = (federation: Federation): Promise<string> =>
  withLocalLoad(federation, async (cart) => {
    const { west } = federation;
    const first = await federation.startMirror('synced');
    const second = await federation.startMirror('standby');
    const mirrored = federation.observe('cart-west');
    await mirrored.shows(listOf(CARTS));
    await cart.shows(listOf(CARTS, '@cart'));

    first.kill('SIGKILL');
    const killedMs = performance.now();
    await west.put('cart', 'cart-new');
    await second.prints('synced: ');
    const takeover = `takeover after ${((performance.now() - killedMs) / 1000).toFixed(1)} s`;

    second.kill('SIGKILL');
    await west.client.deregister({ instance_id: 'cart-new', request_id: randomUUID() });
    const third = await federation.startMirror('synced');
    await mirrored.shows(listOf(CARTS));
    const expected = [CARTS, [...CARTS, 'cart-new'], CARTS].map((ids) => listOf(ids));
    const seen = mirrored.lists.join(' | ');
    assert(seen === expected.join(' | '), `the mirrors wrote more than the differences: ${seen}`);

    third.kill('SIGKILL');
    return `${takeover}; without a mirror, ${await expectExpiry(cart, performance.now())}`;
  });
