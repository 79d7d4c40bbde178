// The shutdown of a service's last instance. It stops the clock, so no real node runs in this file.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';

test('it does not wait for idle connections', async () => {
  await using client = testRegistry().client();
  const server = createServer({ keepAliveTimeout: 600_000 }, (_request, response) =>
    response.end(),
  );
  const options = { signals: false };
  const me = await client.register('last', server.listen(0, '127.0.0.1'), options);
  const idle = connect(me.port, me.host);
  idle.write('GET / HTTP/1.1\r\nHost: last\r\n\r\n');
  expect(String(await once(idle, 'data'))).toContain('keep-alive');
  // The connection now never counts as quiet.
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  expect(await me.leave()).toEqual({ pending: 0 });
});
