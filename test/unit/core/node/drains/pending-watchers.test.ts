// The pending-watcher count of one node, at each stage between a change and its acknowledgement.
import { describe, expect, test } from 'vitest';
import { RegistryError } from '../../../../../src/shared/model/protocol/registry-error.ts';
import { PendingWatchers } from '../../../../../src/core/node/drains/pending-watchers.ts';
import { StateHolders } from '../../../../../src/core/node/watches/holders.ts';
import type { Selector } from '../../../../../src/core/registry/index.ts';
import { createCatalogue, selector } from '../catalogue.ts';
import { nodeOf } from '../node-of.ts';
import { at, Watcher, WatchFixture } from '../watches/watch-fixture.ts';

const FOR_MS = 15_000;

class DrainEnv extends WatchFixture {
  readonly counts: number[] = [];
  readonly health = { serving: true };
  readonly pendingWatchers = new PendingWatchers(nodeOf(this.parts));

  get parts() {
    const { clock, registry, hub, holders, health } = this;
    return { clock, registry, hub, holders, health };
  }

  /** An acknowledging watcher that has acknowledged everything so far. */
  watchAcked(parts: Partial<Selector> = {}, resumeToken = '', watcher = new Watcher()): Watcher {
    this.open(parts, resumeToken, watcher, true);
    this.clock.flush();
    if (resumeToken === '') this.acknowledge(watcher);
    return watcher;
  }

  acknowledge(watcher: Watcher, revision = watcher.last?.revision ?? 0): void {
    watcher.cursor?.acknowledge(at(revision));
    this.clock.flush();
  }

  /** Requests the count for an instance as of now. The responses are in `counts`. */
  query(instanceId: string, revision = this.registry.revision): readonly number[] {
    const request = { namespace: 'default', instanceId, revision, reportDurationMs: FOR_MS };
    this.pendingWatchers.query('one', request, (pending) => this.counts.push(pending));
    this.clock.flush();
    return this.counts;
  }

  deregisterAndQuery(instanceId: string): readonly number[] {
    this.publish(this.catalogue.deregister(instanceId));
    return this.query(instanceId);
  }

  advance(byMs: number): void {
    this.clock.advance(byMs);
    this.holders.tick(this.clock.now());
    this.pendingWatchers.tick(this.clock.now());
    this.clock.flush();
  }
}

/** a and its peer of service s0, and b of s1, are healthy at revision 1. */
function setUp(limits = {}): DrainEnv {
  const env = new DrainEnv(limits);
  env.publish(env.catalogue.register({ id: 'a' }, { id: 'peer' }, { id: 'b', service: 's1' }));
  return env;
}

describe('an instance that a watcher reports as in use', () => {
  test('is held until the report ends, and other instances are not', () => {
    const env = setUp();
    const watcher = env.watchAcked();
    env.publish(env.catalogue.deregister('a'));
    env.publish(env.catalogue.deregister('b'));
    env.clock.flush();
    watcher.cursor?.acknowledge(at(3), ['a']);
    expect(env.query('b')).toEqual([0]);
    const cancel = { namespace: 'default', instanceId: 'b', revision: at(3), reportDurationMs: 0 };
    env.pendingWatchers.query('one', cancel, () => undefined);
    expect(env.query('a')).toEqual([0, 1]);
    env.acknowledge(watcher);
    expect(env.counts).toEqual([0, 1, 0]);
  });

  test('is held by a watcher that resumes after the removal', () => {
    const env = setUp();
    env.publish(env.catalogue.deregister('a'));
    const token = env.watchAcked().last?.resumeToken;
    expect(env.query('a')).toEqual([0]);
    env.watchAcked({}, token).cursor?.acknowledge(at(0), ['a']);
    expect(env.counts).toEqual([0, 1]);
  });

  test.for(['a', '*'])('as %s is not held by a watcher of another service', (id) => {
    const env = setUp();
    env.watchAcked({ services: ['s1'] }).cursor?.acknowledge(at(1), [id]);
    expect(env.deregisterAndQuery('a')).toEqual([0]);
  });
});

describe('an instance that has left', () => {
  test('is held by a notified watcher until it acknowledges', () => {
    const env = setUp();
    const watcher = env.watchAcked();
    expect(env.deregisterAndQuery('a')).toEqual([1]);
    env.acknowledge(watcher, 1);
    expect(env.counts).toEqual([1]);
    env.acknowledge(watcher, 2);
    expect(env.counts).toEqual([1, 0]);
  });

  test('is held from the moment it left, before the watcher is notified', () => {
    const env = setUp();
    const watcher = env.watchAcked({}, '', new Watcher(1));
    expect(env.deregisterAndQuery('a')).toEqual([1]);
    env.drain(watcher, 1);
    env.acknowledge(watcher);
    expect(env.counts).toEqual([1, 0]);
  });

  test('is held by a watcher that has not acknowledged its first state', () => {
    const env = setUp();
    const watcher = env.open({}, '', new Watcher(), true);
    env.clock.flush();
    expect(env.deregisterAndQuery('a')).toEqual([1]);
    env.acknowledge(watcher, 2);
    expect(env.counts).toEqual([1, 0]);
  });

  test('is counted once per watcher, and recounted for each request', () => {
    const env = setUp();
    const watchers = [env.watchAcked(), env.watchAcked(), env.watchAcked({ healthyOnly: true })];
    expect(env.deregisterAndQuery('a')).toEqual([3]);
    env.acknowledge(watchers[0] ?? new Watcher());
    expect(env.query('a')).toEqual([3, 2]);
  });

  const unrelated: readonly (readonly [string, (env: DrainEnv) => unknown])[] = [
    ['does not acknowledge', (env) => env.watch()],
    ['reads another service', (env) => env.watchAcked({ services: ['s1'] })],
    ['reads another namespace', (env) => env.watchAcked({ namespace: 'other' })],
    ['selects other statuses', (env) => env.watchAcked({ statuses: ['draining', 'unhealthy'] })],
    ['selects a tag that the instance lacks', (env) => env.watchAcked({ tags: ['new'] })],
    ['has closed', (env) => env.watchAcked().cursor?.close()],
    ['stopped acknowledging', (env) => env.watchAcked().cursor?.stopAcking()],
  ];
  test.for(unrelated)('is not held by a watcher that %s', ([, join]) => {
    const env = setUp();
    join(env);
    expect(env.deregisterAndQuery('a')).toEqual([0]);
  });

  test('is not held by a watcher that started afterwards', () => {
    const env = setUp();
    env.publish(env.catalogue.deregister('a'));
    env.open({}, '', new Watcher(), true);
    env.clock.flush();
    expect(env.query('a')).toEqual([0]);
  });

  test('is held by a watcher that was midway through a multi-part state', () => {
    const env = new DrainEnv({ messageOutBytes: 2000 });
    env.publish(env.catalogue.register(...Array.from({ length: 60 }, (_, n) => ({ id: `i${n}` }))));
    const watcher = env.open({}, '', new Watcher(1), true);
    env.clock.flush();
    expect(watcher.last?.more).toBe(true);
    env.publish(env.catalogue.deregister('i0'));
    expect(env.query('i0')).toEqual([1]);
    env.acknowledge(watcher, 1);
    expect(env.counts, 'a partial state does not count').toEqual([1]);
    env.drain(watcher, 1000);
    env.acknowledge(watcher, 1);
    expect(env.counts, 'the state predates the removal').toEqual([1]);
    env.acknowledge(watcher, 2);
    expect(env.counts).toEqual([1, 0]);
  });

  test('is not held if it was already out of rotation', () => {
    const env = setUp();
    const watcher = env.watchAcked();
    env.publish(env.catalogue.setMaintenance('a', true));
    env.clock.flush();
    env.acknowledge(watcher);
    expect(env.deregisterAndQuery('a')).toEqual([0]);
  });

  test('is held by a watcher that missed its earlier removal from rotation', () => {
    const env = setUp();
    const watcher = env.watchAcked();
    env.publish(env.catalogue.setMaintenance('a', true), env.catalogue.deregister('a'));
    expect(env.query('a')).toEqual([1]);
    env.acknowledge(watcher, 2);
    expect(env.counts, 'revision 2 was the maintenance').toEqual([1, 0]);
  });

  test('is held under its previous service and zone', () => {
    const env = setUp();
    const watcher = env.watchAcked({ services: ['s0'] });
    env.publish(env.catalogue.register({ id: 'a', service: 's9' }), env.catalogue.deregister('a'));
    expect(env.query('a')).toEqual([1]);
    env.acknowledge(watcher, 2);
    expect(env.counts).toEqual([1, 0]);
  });

  test('is released even if it has since returned', () => {
    const env = setUp();
    const watcher = env.watchAcked();
    env.publish(env.catalogue.setLifecycle('a', 'draining'));
    env.publish(env.catalogue.setLifecycle('a', 'serving'));
    expect(env.query('a', at(2))).toEqual([1]);
    env.acknowledge(watcher, 2);
    expect(env.counts).toEqual([1, 0]);
  });

  test('is found by a late request, several revisions after its removal or drain', () => {
    for (const mode of ['deregister', 'drain'] as const) {
      const env = setUp();
      env.watchAcked();
      if (mode === 'deregister') env.publish(env.catalogue.deregister('a'));
      else env.publish(env.catalogue.setLifecycle('a', 'draining'));
      for (let port = 1; port < 9; port++) env.publish(env.catalogue.register({ id: 'c', port }));
      expect(env.query('a'), mode).toEqual([1]);
    }
  });

  test('is not held if it never existed', () => {
    const env = setUp();
    env.watchAcked();
    expect(env.query('ghost')).toEqual([0]);
  });
});

describe('a watcher whose connection broke', () => {
  test('counts for 5 s longer', () => {
    const env = setUp();
    env.watchAcked().cursor?.close('broken');
    expect(env.deregisterAndQuery('a')).toEqual([1]);
    env.advance(4999);
    expect(env.counts).toEqual([1]);
    env.advance(1);
    expect(env.counts).toEqual([1, 0]);
  });

  test('also counts for 5 s if the node ended the stream', () => {
    const env = setUp();
    env.watchAcked();
    env.hub.endAll(new RegistryError('shuttingDown', 'this node is stopping'));
    expect(env.deregisterAndQuery('a')).toEqual([1]);
  });

  test('counts on the node where it resumes, from its token’s revision', () => {
    const [before, after] = [setUp(), setUp()];
    const token = before.watchAcked().last?.resumeToken;
    after.publish(after.catalogue.deregister('a'));
    expect(after.query('a')).toEqual([0]);
    const watcher = after.watchAcked({}, token);
    expect(after.counts).toEqual([0, 1]);
    after.acknowledge(watcher, 2);
    expect(after.counts).toEqual([0, 1, 0]);
    const upToDate = after.watchAcked({}, watcher.last?.resumeToken);
    expect(after.query('a'), `${upToDate.received.length}`).toEqual([0, 1, 0, 0]);
  });

  test('counts with the token of another cluster, until it has this one’s state', () => {
    const token = new WatchFixture({}, 'f'.repeat(32)).watch().last?.resumeToken;
    const env = setUp();
    env.publish(env.catalogue.deregister('a'));
    const watcher = env.open({}, token, new Watcher(), true);
    expect(env.query('a')).toEqual([1]);
    env.acknowledge(watcher);
    expect(env.counts).toEqual([1, 0]);
  });
});

describe('a node', () => {
  test('does not respond before it has applied the revision', () => {
    const env = setUp();
    env.watchAcked();
    expect(env.query('a', at(2))).toEqual([]);
    env.publish(env.catalogue.deregister('a'));
    env.pendingWatchers.changed();
    env.clock.flush();
    expect(env.counts).toEqual([1]);
  });

  test('does not respond while it is not serving', () => {
    const env = setUp();
    env.health.serving = false;
    expect(env.query('a')).toEqual([]);
    env.health.serving = true;
    expect(env.query('a')).toEqual([0]);
  });

  test('counts its former watchers as one for 5 s after a restart', () => {
    const env = setUp();
    const { clock } = env;
    const holders = new StateHolders(env, true);
    const counts: number[] = [];
    const pendingWatchers = new PendingWatchers(nodeOf({ ...env.parts, holders }));
    env.publish(env.catalogue.deregister('a'));
    const request = {
      namespace: 'default',
      instanceId: 'a',
      revision: at(2),
      reportDurationMs: FOR_MS,
    };
    pendingWatchers.query('one', request, (pending) => counts.push(pending));
    clock.flush();
    expect(counts).toEqual([1]);
    clock.advance(5000);
    holders.tick(clock.now());
    clock.flush();
    expect(counts).toEqual([1, 0]);
  });

  test('counts a watcher whose last acknowledgement predates the ring, only for its own service', () => {
    const env = setUp({ ringChanges: 10 });
    for (const services of [['s0'], ['s1'], []]) env.open({ services }, '', new Watcher(), true);
    env.clock.flush();
    for (let port = 1; port < 50; port++) env.publish(env.catalogue.register({ id: 'a', port }));
    env.publish(env.catalogue.setLifecycle('a', 'draining'));
    for (let port = 1; port < 50; port++) env.publish(env.catalogue.register({ id: 'c', port }));
    expect(env.deregisterAndQuery('a')).toEqual([2]);
  });

  test('counts watchers that have not acknowledged since a snapshot install', () => {
    const env = setUp();
    const watcher = env.watchAcked();
    const ahead = createCatalogue();
    for (let port = 1; port < 9; port++) ahead.register({ id: 'b', service: 's1', port });
    env.install({ records: ahead.registry.takeDirty(), meta: ahead.registry.meta() });
    expect(env.query('a', at(5))).toEqual([1]);
    env.acknowledge(watcher);
    expect(env.counts).toEqual([1, 0]);
  });

  test('drops a request when it is canceled or times out', () => {
    const env = setUp();
    const watcher = env.watchAcked();
    env.publish(env.catalogue.deregister('a'));
    env.query('a');
    const request = { namespace: 'default', instanceId: 'a', revision: at(2), reportDurationMs: 0 };
    env.pendingWatchers.query('one', request, (pending) => env.counts.push(pending));
    env.acknowledge(watcher);
    expect(env.counts).toEqual([1]);
    env.publish(env.catalogue.deregister('b'));
    env.query('b');
    env.advance(FOR_MS);
    env.acknowledge(watcher);
    expect(env.counts).toEqual([1, 1]);
  });

  test('counts a served state until it is released and no longer in use', () => {
    const env = setUp();
    const held = env.holders.hold({ namespace: 'default', services: ['s0'] });
    const unused = env.holders.hold({ namespace: 'default', services: ['s0'] });
    env.holders.hold({ namespace: 'default', services: ['s1'] });
    env.publish(env.catalogue.deregister('a'));
    // A state served later does not include the instance.
    env.holders.hold({ namespace: 'default', services: ['s0'] });
    expect(env.query('a')).toEqual([2]);
    held.release(6000);
    unused.release(0);
    env.advance(5999);
    expect(env.counts).toEqual([2]);
    env.advance(1);
    expect(env.counts).toEqual([2, 0]);
  });

  test('checks each watcher once per drain, in any order of acknowledgements', () => {
    const env = new DrainEnv();
    const ids = Array.from({ length: 100 }, (_, n) => `i${n}`);
    env.publish(env.catalogue.register(...ids.map((id) => ({ id }))));
    let checks = 0;
    const everything = selector();
    const holders = Array.from({ length: 1000 }, () => ({
      selector: everything,
      seen: 1,
      get oldestRevisionInUse(): number {
        checks++;
        return this.seen;
      },
    }));
    for (const holder of holders) env.holders.joined(holder);
    const counts = new Map<string, number>();
    for (const id of ids) {
      env.publish(env.catalogue.deregister(id));
      const { revision } = env.registry;
      const request = { namespace: 'default', instanceId: id, revision, reportDurationMs: FOR_MS };
      env.pendingWatchers.query(id, request, (pending) => counts.set(id, pending));
    }
    env.clock.flush();
    expect(new Set(counts.values())).toEqual(new Set([1000]));
    for (const holder of holders) {
      holder.seen = 101;
      env.holders.changed();
      env.clock.flush();
    }
    expect([...counts.values()]).toEqual(ids.map(() => 0));
    // One check to count a watcher, one to release it, and one per drain in each iteration.
    expect(checks).toBeLessThan(3.1 * 100 * 1000);
  });
});
