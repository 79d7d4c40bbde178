// In TCP mode, an HTTP/1.x connection moves to a successor between requests, and no other does.
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { readUntil, tcpInstance } from './proxy-fixture.ts';
import { ok, post, restartFixture, until, webInstance } from './restart-fixture.ts';

test('an idle connection leaves its instance at once, and its next request is held', async () => {
  await using first = await webInstance('old');
  await using successor = await webInstance('new');
  await using env = await restartFixture(first, {});
  const client = env.send(post('a'));
  await env.expectResponse(client, 'old');
  await env.leave();
  await until(() => first.sockets[0]?.closed === true, 'the close');
  client.write(post('b'));
  await env.untilHeld(1);
  env.put(successor);
  await env.expectResponse(client, 'new');
  await env.leave();
  env.put(first);
  client.end(post('c'));
  expect(await readUntil(client)).toBe(ok('old'));
  expect([first.bodies, successor.bodies]).toEqual([['a', 'c'], ['b']]);
});

test('a request in flight finishes on its instance, and the next one moves', async () => {
  await using first = await webInstance('old');
  await using successor = await webInstance('new');
  await using env = await restartFixture(first, {});
  const client = env.send(post('ab').slice(0, -1));
  await until(() => (first.sockets[0]?.bytesRead ?? 0) > 0, 'the request');
  await env.leave();
  env.put(successor);
  client.write('b');
  await env.expectResponse(client, 'old');
  client.write(post('c'));
  await env.expectResponse(client, 'new');
});

test('a connection that was opened in advance moves with its first request', async () => {
  await using first = await webInstance('old');
  await using successor = await webInstance('new');
  await using env = await restartFixture(first, {});
  const client = env.send('');
  await until(() => first.sockets.length === 1, 'the connection');
  await env.leave();
  env.put(successor);
  client.write(post('a'));
  await env.expectResponse(client, 'new');
  await until(() => first.sockets[0]?.closed === true, 'the close');
  expect(first.sockets[0]?.bytesRead).toBe(0);
});

test('a connection without an instance closes when its client does', async () => {
  await using first = await webInstance('old');
  await using env = await restartFixture(first, {});
  const client = env.send(post('a'));
  await env.expectResponse(client, 'old');
  await env.leave();
  expect(await readUntil(client.end())).toBe('');
  await until(() => env.proxy.openConnections === 0, 'the close');
});

test('a connection also moves if its instance has the restart timeout 0', async () => {
  await using first = await webInstance('old');
  await using successor = await webInstance('new');
  await using env = await restartFixture(first, {});
  await env.leave();
  env.put(first, 0);
  await env.route.balancer.ready();
  const client = env.send(post('a'));
  await env.expectResponse(client, 'old');
  await env.leave();
  env.put(successor);
  await env.route.balancer.ready();
  client.write(post('b'));
  await env.expectResponse(client, 'new');
});

test('another protocol stays with its instance', async () => {
  const response = '+PONG\r\n';
  await using first = await tcpInstance((socket) =>
    socket.on('data', () => socket.write(response)),
  );
  await using successor = await webInstance('new');
  await using env = await restartFixture(first, {});
  const client = env.send('PING\r\n');
  await once(client, 'data');
  await env.leave();
  env.put(successor);
  client.write(post('b'));
  expect(String(await once(client, 'data'))).toBe(response);
  expect(successor.sockets).toEqual([]);
});
