// The order in which a node calls the hooks of its components.
import { expect, test } from 'vitest';
import { nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import { type Component, Components } from '../../../../../src/core/node/runtime/component.ts';
import { Lifecycle } from '../../../../../src/core/node/runtime/lifecycle.ts';

function setUp(middle: Component = {}) {
  const calls: string[] = [];
  const recording = (name: string, needsRaft: boolean): Component => ({
    needsRaft,
    tick: () => void calls.push(`tick ${name}`),
    onStepDown: () => void calls.push(`step down ${name}`),
    onLeaderChange: ({ leader }) => void calls.push(`${leader} leads ${name}`),
    stop: () => void calls.push(`stop ${name}`),
  });
  const node = { core: { running: true }, lifecycle: new Lifecycle() };
  const components = new Components(node, [recording('a', true), middle, recording('b', false)]);
  return { ...node, components, calls };
}

test('calls the hooks in list order, and stops in reverse order', () => {
  const { components, calls } = setUp();
  components.tick(0, 0);
  components.onStepDown();
  components.onLeaderChange({ leader: nodeId('n2'), term: term(2), isNew: true });
  components.stop();
  expect(calls).toEqual([
    'tick a',
    'tick b',
    'step down a',
    'step down b',
    'n2 leads a',
    'n2 leads b',
    'stop b',
    'stop a',
  ]);
});

test('does not tick a component that needs Raft until the log is replayed', () => {
  const { components, calls, core } = setUp();
  core.running = false;
  components.tick(0, 0);
  expect(calls).toEqual(['tick b']);
});

test('skips the remaining ticks once a component has ended the node', () => {
  const { components, calls, lifecycle } = setUp({ tick: () => void (lifecycle.phase = 'ended') });
  components.tick(0, 0);
  expect(calls).toEqual(['tick a']);
});

test('is busy while any component is', () => {
  const middle = { busy: false };
  const { components } = setUp(middle);
  expect(components.busy).toBe(false);
  middle.busy = true;
  expect(components.busy).toBe(true);
});
