// G5 as a property test: for any writes, and however watchers read, block and resume across nodes,
// a watcher holds exactly its selector's view of the state at the message's revision.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  type ApplyOutcome,
  createRegistryLoader,
  type Registry,
  type Selector,
} from '../../../../../src/core/registry/index.ts';
import { forAll } from '../../../../support/properties.ts';
import { selector } from '../catalogue.ts';
import { Watcher, type SeenChange, viewOf, WatchFixture } from './watch-fixture.ts';

const SELECTORS: readonly Selector[] = [
  selector(),
  selector({ services: ['s0'] }),
  selector({ services: ['s0', 's1'], healthyOnly: true }),
  selector({ namespace: '*', statuses: ['draining'] }),
  selector({ namespace: '*', services: ['s1'] }),
];
const IDS = ['a', 'b', 'c', 'd'] as const;
const WATCHERS = 4;

type Step =
  | {
      readonly kind: 'register';
      readonly ids: readonly string[];
      readonly service: string;
      readonly port: number;
    }
  | { readonly kind: 'deregister'; readonly id: string }
  | { readonly kind: 'drain'; readonly id: string }
  | { readonly kind: 'maintain'; readonly id: string; readonly on: boolean }
  | { readonly kind: 'turn' }
  | { readonly kind: 'room'; readonly watcher: number; readonly messages: number }
  | {
      readonly kind: 'resume';
      readonly watcher: number;
      readonly node: number;
      readonly capacity: number;
    }
  | { readonly kind: 'lag'; readonly node: number; readonly groups: number }
  | { readonly kind: 'snapshot'; readonly node: number }
  | { readonly kind: 'wait' };

const kind = <K extends Step['kind']>(name: K) => fc.constant(name);
const id = fc.constantFrom(...IDS);
const watcher = fc.nat(WATCHERS - 1);
const node = fc.nat(1);
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: kind('register'),
      ids: fc.subarray([...IDS], { minLength: 1 }),
      service: fc.constantFrom('s0', 's1', 's2'),
      port: fc.integer({ min: 1, max: 3 }),
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: kind('deregister'), id }) },
  { weight: 1, arbitrary: fc.record({ kind: kind('drain'), id }) },
  { weight: 3, arbitrary: fc.record({ kind: kind('maintain'), id, on: fc.boolean() }) },
  { weight: 4, arbitrary: fc.record({ kind: kind('turn') }) },
  {
    weight: 3,
    arbitrary: fc.record({ kind: kind('room'), watcher, messages: fc.integer({ min: 1, max: 4 }) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: kind('resume'),
      watcher,
      node,
      capacity: fc.integer({ min: 1, max: 6 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: kind('lag'), node, groups: fc.integer({ min: 1, max: 6 }) }),
  },
  { weight: 3, arbitrary: fc.record({ kind: kind('snapshot'), node }) },
  { weight: 1, arbitrary: fc.record({ kind: kind('wait') }) },
);

/**
 * Two nodes that apply the same log, the second with optional lag, and watchers that move between
 * them.
 */
class Harness {
  readonly nodes: readonly WatchFixture[];
  readonly watchers: {
    watcher: Watcher;
    node: number;
    readonly selector: Selector;
    checked: number;
  }[] = [];
  /** The view of each selector at each revision, recorded when the first node reaches it. */
  readonly views: Map<string, number>[][] = [];
  readonly log: ((env: WatchFixture) => ApplyOutcome)[] = [];
  readonly applied = [0, 0];
  readonly lagging = [0, 0];
  /** The records of each node, as its state store has them. */
  readonly stored = [new Map<string, Uint8Array>(), new Map<string, Uint8Array>()];
  merged = 0;
  resets = 0;
  snapshots = 0;
  exact = 0;

  constructor(ringChanges: number) {
    const limits = { ringChanges, mergeBehind: 2, messageOutBytes: 900 };
    this.nodes = [new WatchFixture(limits), new WatchFixture(limits)];
    for (const { registry } of this.nodes) this.recordViews(registry);
    for (let nth = 0; nth < WATCHERS; nth++) {
      const chosen = SELECTORS[nth % SELECTORS.length] ?? selector();
      this.watchers.push({ watcher: new Watcher(3), node: 0, selector: chosen, checked: 0 });
      this.open(nth, 0, '', 3);
    }
  }

  recordViews(registry: Registry): void {
    this.views[registry.revision] ??= SELECTORS.map((each) => viewOf(registry, each));
  }

  open(nth: number, onNode: number, token: string, capacity: number): void {
    const slot = this.watchers[nth];
    if (slot === undefined) return;
    slot.watcher.cursor?.close();
    const next = new Watcher(capacity);
    // The client keeps its state, and revisions must stay in order.
    for (const [key, value] of slot.watcher.state) next.state.set(key, value);
    const { last } = slot.watcher;
    if (last !== undefined && token !== '') next.received.push({ ...last, more: false });
    slot.checked = next.received.length;
    slot.node = onNode;
    slot.watcher = next;
    this.nodes[onNode]?.open(slot.selector, token, next);
  }

  write(command: (env: WatchFixture) => ApplyOutcome): void {
    this.log.push(command);
    this.catchUp(0);
    this.catchUp(1);
  }

  catchUp(onNode: number): void {
    const env = this.nodes[onNode];
    if (env === undefined) return;
    for (const command of this.log.slice(this.applied[onNode])) {
      if (this.lagging[onNode]) {
        this.lagging[onNode] = (this.lagging[onNode] ?? 0) - 1;
        return;
      }
      const applied = command(env);
      this.applied[onNode] = (this.applied[onNode] ?? 0) + 1;
      for (const { key, value } of env.registry.takeDirty()) {
        if (value === undefined) this.stored[onNode]?.delete(key);
        else this.stored[onNode]?.set(key, value);
      }
      if (applied.group === undefined) continue;
      this.recordViews(env.registry);
      env.publish(applied);
    }
  }

  /** Installs the other node's state on a lagging node. */
  snapshot(onNode: number): void {
    const [env, other, content] = [
      this.nodes[onNode],
      this.nodes[1 - onNode],
      this.stored[1 - onNode],
    ];
    const ahead = this.applied[1 - onNode] ?? 0;
    if (env === undefined || other === undefined || ahead <= (this.applied[onNode] ?? 0)) return;
    const loader = createRegistryLoader();
    loader.add([...(content ?? [])].map(([key, value]) => ({ key, value })));
    const loaded = loader.finish(other.registry.meta());
    if (loaded === undefined) throw new Error('the records do not match the hash');
    env.registry.replace(loaded);
    env.hub.restart();
    this.stored[onNode] = new Map(content);
    this.applied[onNode] = ahead;
    this.lagging[onNode] = 0;
    this.snapshots++;
  }

  /**
   * Checks that each new message leaves its watcher with the view at its revision, and that exact
   * streams skip nothing.
   */
  check(): void {
    for (const slot of this.watchers) {
      const { received, state } = slot.watcher;
      const which = SELECTORS.indexOf(slot.selector);
      const last = received.at(-1);
      for (; slot.checked < received.length; slot.checked++) {
        const seen = received[slot.checked];
        const previous = received[slot.checked - 1];
        if (seen === undefined) continue;
        if (seen.reset) this.resets++;
        else if (previous !== undefined && seen.changes.length > 0 && !previous.more) {
          this.account(which, previous.revision, seen.revision, seen.changes);
        }
      }
      if (last === undefined || last.more) continue;
      expect(state).toEqual(this.views[last.revision]?.[which]);
    }
  }

  /** Without a reset, a message covers either one matching revision or several merged ones. */
  account(which: number, from: number, to: number, changes: readonly SeenChange[]): void {
    let visible = 0;
    for (let at = from + 1; at <= to; at++) {
      if (!sameView(this.views[at - 1]?.[which], this.views[at]?.[which])) visible++;
    }
    expect(visible, 'a message covers a visible change').toBeGreaterThan(0);
    expect(sameView(this.views[to - 1]?.[which], this.views[to]?.[which])).toBe(false);
    if (visible === 1) this.exact++;
    else this.merged++;
    const keys = changes.map(
      ({ kind: what, namespace, service, id: name }) => `${what} ${namespace}/${service}/${name}`,
    );
    expect(new Set(keys).size, 'no duplicate change in a message').toBe(keys.length);
  }

  run(move: Step): void {
    switch (move.kind) {
      case 'register':
        return this.write(({ catalogue }) =>
          catalogue.register(
            ...move.ids.map((name) => ({ id: name, service: move.service, port: move.port })),
          ),
        );
      case 'deregister':
        return this.write(({ catalogue }) => catalogue.deregister(move.id));
      case 'drain':
        return this.write(({ catalogue }) => catalogue.setLifecycle(move.id, 'draining'));
      case 'maintain':
        return this.write(({ catalogue }) => catalogue.setMaintenance(move.id, move.on));
      case 'turn':
        for (const env of this.nodes) env.clock.step();
        return undefined;
      case 'room':
        return this.watchers[move.watcher]?.watcher.drain(move.messages);
      case 'resume':
        return this.open(
          move.watcher,
          move.node,
          this.watchers[move.watcher]?.watcher.last?.resumeToken ?? '',
          move.capacity,
        );
      case 'lag':
        this.lagging[move.node] = move.groups;
        return undefined;
      case 'snapshot':
        return this.snapshot(move.node);
      case 'wait':
        for (const env of this.nodes) {
          env.clock.advance(4000);
          env.hub.tick(env.clock.now());
        }
        return undefined;
    }
  }

  /** Ends the faults: both nodes catch up and all watchers resume reading. */
  finish(): void {
    this.lagging.fill(0);
    this.catchUp(0);
    this.catchUp(1);
    for (let rounds = 0; rounds < 50; rounds++) {
      for (const { watcher: each } of this.watchers) each.drain(5);
      for (const env of this.nodes) env.clock.flush();
    }
    for (const env of this.nodes) {
      env.clock.advance(5000);
      env.hub.tick(env.clock.now());
      env.clock.flush();
    }
    this.check();
    const final = this.nodes[0]?.registry.revision;
    // G6: every open stream has reached the last revision, by a change or a progress notification.
    for (const slot of this.watchers) expect(slot.watcher.last?.revision).toBe(final);
  }
}

function sameView(
  one: Map<string, number> | undefined,
  other: Map<string, number> | undefined,
): boolean {
  if (one === undefined || other === undefined || one.size !== other.size) return false;
  return [...one].every(([key, value]) => other.get(key) === value);
}

test('G5, G6: every stream adds up to the state at its revisions, across backpressure, resumes and nodes', async () => {
  const reached = { exact: 0, merged: 0, resets: 0, snapshots: 0 };
  await forAll(
    [fc.array(step, { minLength: 30, maxLength: 120 }), fc.constantFrom(4, 12, 1000)],
    { numRuns: 400 },
    (steps, ringChanges) => {
      const harness = new Harness(ringChanges);
      for (const move of steps) {
        harness.run(move);
        harness.check();
      }
      harness.finish();
      reached.exact += harness.exact;
      reached.merged += harness.merged;
      reached.resets += harness.resets;
      reached.snapshots += harness.snapshots;
    },
  );
  // The schedules must cover the interesting cases.
  expect(reached.exact).toBeGreaterThan(2000);
  expect(reached.merged).toBeGreaterThan(100);
  expect(reached.resets).toBeGreaterThan(1500);
  expect(reached.snapshots).toBeGreaterThan(100);
});
