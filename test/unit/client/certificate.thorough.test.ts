// Client certificates: accepted input forms, and the warning before expiry.
import { readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { rollcall } from '../../../src/client/sdk.ts';
import { startFixture } from '../api/grpc/server-fixture.ts';
import { Certificates } from '../../support/certificates.ts';
import { pollUntil } from '../../support/poll.ts';

const DAY_MS = 86_400_000;

test('certificate expiry is logged', async () => {
  using certs = new Certificates();
  certs.issue('n1');
  certs.issue('me', { kind: 'client', fromMs: -300 * DAY_MS, validMs: 10.1 * DAY_MS });
  await using env = await startFixture({ tls: certs.node('n1') });
  const lines: string[] = [];
  const log = (line: string): unknown => lines.push(line);
  const tls = { ca: certs.path('ca.crt'), cert: certs.path('me.crt'), key: certs.path('me.key') };
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  try {
    const logger = { info: log, warn: log };
    await using client = rollcall({ endpoints: env.address, tls, logger });
    await client.services();
    vi.advanceTimersByTime(10_000);
    await pollUntil(() => lines.length > 0, { what: 'a warning' });
  } finally {
    vi.useRealTimers();
  }
  expect(lines).toEqual([
    expect.stringMatching(
      /^rollcall: the client certificate expires in 10 days \(.* UTC\): rotate it$/,
    ),
  ]);
});

test('certificates may be given as Buffers', async () => {
  using certs = new Certificates();
  certs.issue('n1');
  certs.issue('me', { kind: 'client' });
  await using env = await startFixture({ tls: certs.node('n1') });
  const [ca, cert, key] = ['ca.crt', 'me.crt', 'me.key'].map((name) =>
    readFileSync(certs.path(name)),
  );
  if (ca === undefined || cert === undefined || key === undefined) return expect.unreachable();
  await using client = rollcall({ endpoints: env.address, tls: { ca, cert, key } });
  expect(await client.services()).toEqual([]);
});
