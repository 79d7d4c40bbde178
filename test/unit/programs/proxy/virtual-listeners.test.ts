// Listeners on virtual addresses as services appear, disappear and change address.
import { expect, test } from 'vitest';
import { VirtualListeners } from '../../../../src/programs/proxy/discovery/virtual-listeners.ts';
import type { ServiceSummary__Output } from '../../../../src/shared/schema/gen/rollcall/v1/ServiceSummary.ts';

const summary = (
  name: string,
  address: string,
  ports: Readonly<Record<string, number>> = {},
): ServiceSummary__Output => ({
  namespace: 'default',
  service_name: name,
  healthy: 1,
  total: 1,
  tags: [],
  revision: '1',
  virtual_address: address,
  virtual_port: address === '' ? 0 : 80,
  virtual_ports: { ...ports },
});

function setup(waiting = new Set<string>()) {
  const open = new Map<string, string>();
  const time = { nowMs: 0 };
  const listeners = new VirtualListeners({
    open: ({ service, port }, at) => {
      const key = `${at.host}:${at.port}`;
      expect(open.has(key), `${key} is free`).toBe(false);
      open.set(key, port === undefined ? service : `${service}:${port}`);
      return {
        close: () => open.delete(key),
        get isWaiting() {
          return waiting.has(service);
        },
      };
    },
    isWanted: ({ service }) => service !== 'unwanted',
    now: () => time.nowMs,
  });
  return { listeners, open, time };
}

test('each port of a service with a virtual address gets one listener', () => {
  const { listeners, open } = setup();
  listeners.update([
    summary('a', '127.64.0.1', { http: 80, metrics: 9100, more: 9100 }),
    summary('late', ''),
    summary('unwanted', '127.64.0.2'),
  ]);
  expect(Object.fromEntries(open)).toEqual({
    '127.64.0.1:80': 'a',
    '127.64.0.1:9100': 'a:metrics',
  });
  listeners.update([summary('a', '127.64.0.1'), summary('late', '127.64.0.3')]);
  expect(open.get('127.64.0.3:80')).toBe('late');
});

test('a listener outlives a brief absence of its service but yields to another at once', () => {
  const { listeners, open, time } = setup();
  const both = [summary('a', '127.64.0.1'), summary('b', '127.64.0.2')];
  listeners.update(both);
  listeners.update([]);
  time.nowMs = 59_000;
  listeners.update(both);
  time.nowMs = 61_000;
  listeners.update([]);
  expect(open.size).toBe(2);
  listeners.update([summary('c', '127.64.0.2')]);
  expect([...open.values()].toSorted()).toEqual(['a', 'c']);
  time.nowMs = 130_000;
  listeners.update([]);
  expect([...open.values()]).toEqual(['c']);
});

test('a listener stays open for a restart timeout of more than a minute', () => {
  const waiting = new Set(['a']);
  const { listeners, open, time } = setup(waiting);
  listeners.update([summary('a', '127.64.0.1')]);
  listeners.update([]);
  time.nowMs = 600_000;
  listeners.update([]);
  expect(open.size).toBe(1);
  waiting.clear();
  listeners.update([]);
  expect(open.size).toBe(0);
});

test('a service without a main port gets listeners only for its named ports', () => {
  const { listeners, open } = setup();
  listeners.update([{ ...summary('batch', '127.77.0.1', { admin: 9000 }), virtual_port: 0 }]);
  expect([...open]).toEqual([['127.77.0.1:9000', 'batch:admin']]);
});
