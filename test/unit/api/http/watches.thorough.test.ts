// Watches as server-sent events: the initial state, then each revision once, also after a
// reconnect.
import { expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { readEvents } from './event-reader.ts';
import { startHttpFixture } from './http-fixture.ts';

const http = disposeAfterAll(await startHttpFixture());

const register = (service: string, id: string, port = 1, more = {}): Promise<unknown> =>
  http.send('POST', '/register', {
    service_name: service,
    instance_id: id,
    host: 'h',
    port,
    ...more,
  });

test('Last-Event-ID resumes after the last event without a gap', async () => {
  await register('resumed', 'r1');
  const path = `${http.url}/services/resumed/watch`;
  await using first = await readEvents(path);
  expect([
    first.status,
    first.headers.get('content-type'),
    first.headers.get('cache-control'),
  ]).toEqual([200, 'text/event-stream; charset=utf-8', 'no-store']);
  const state = await first.next();
  expect(state).toMatchObject({ event: 'reset', data: { changes: [{ kind: 'put' }] } });
  await register('resumed', 'r2');
  await http.send('DELETE', '/instances/r1?reason=bye');
  expect(await first.next()).toMatchObject({ event: 'change' });

  const id = state?.id ?? '';
  for (const [query, headers] of [
    ['', { 'last-event-id': id }],
    [`?resume_token=${id}`, {}],
  ] as const) {
    await using again = await readEvents(path + query, headers);
    const events = [await again.next(), await again.next()];
    expect(events).toMatchObject([
      { event: 'change', data: { changes: [{ kind: 'put', instance: { instance_id: 'r2' } }] } },
      { event: 'change', data: { changes: [{ kind: 'remove', reason: 'bye' }] } },
    ]);
  }
});

test('an invalid Last-Event-ID is rejected', async () => {
  const headers = { 'last-event-id': 'x' };
  const { status, json } = await http.fetch('/services/resumed/watch', { headers });
  expect([status, json]).toMatchObject([400, { error: { field: 'last-event-id' } }]);
});

test('* watches all services, with the same selectors as lists', async () => {
  await using events = await readEvents(`${http.url}/v1/services/*/watch?namespace=*&tag=x`);
  expect(await events.next()).toMatchObject({ event: 'reset', data: { changes: [] } });
  await register('a', 'a1', 1, { tags: ['y'] });
  await register('b', 'b1', 1, { tags: ['x'], namespace: 'prod' });
  const next = await events.next();
  expect(next?.data.changes).toMatchObject([
    { instance: { instance_id: 'b1', namespace: 'prod' } },
  ]);
});

test('text with line breaks stays within its event', async () => {
  await using events = await readEvents(`${http.url}/services/lines/watch`);
  await events.next();
  const note = 'a\n\nevent: reset\ndata: {}\r\u2028';
  await register('lines', 'l1', 1, { metadata: { note } });
  const next = await events.next();
  expect(next?.data.changes[0]?.instance).toMatchObject({ metadata: { note } });
});

test('a stopping server notifies its watchers and fails the readiness probe', async () => {
  await using other = await startHttpFixture();
  expect((await other.fetch('/readyz')).status).toBe(200);
  await using events = await readEvents(`${other.url}/services/a/watch`);
  await events.next();
  await other.env.node.stop({ graceMs: 0 });
  const { status, json } = await other.fetch('/readyz');
  expect([status, json]).toMatchObject([503, { error: { reason: 'shutting_down' } }]);
  expect((await other.fetch('/healthz')).status).toBe(200);
  expect(await events.next()).toMatchObject({
    event: 'end',
    data: { error: { code: 'unavailable', reason: 'shutting_down' } },
  });
  expect(await events.next()).toBeUndefined();
});
