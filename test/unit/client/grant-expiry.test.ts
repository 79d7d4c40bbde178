// A client is warned before its token expires, once per expiry time.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { watchGrantExpiry, RegistryClient, TokenSource } from '../../../src/client/index.ts';
import { systemRuntime } from '../../../src/programs/server/system-clock.ts';
import { disposeAfterAll } from '../../support/hooks.ts';
import { startFixture } from '../api/grpc/server-fixture.ts';
import { pollUntil, until } from '../../support/poll.ts';

const DAY_MS = 86_400_000;

let admin: RegistryClient;
const clientOf = (token?: string, runtime = systemRuntime): RegistryClient =>
  new RegistryClient({
    endpoints: [env.address],
    runtime,
    token:
      token === undefined
        ? undefined
        : new TokenSource({ sourceName: 'token', from: token }, () => runtime.now()),
  });
const env = disposeAfterAll(await startFixture());
beforeAll(async () => {
  await until('command level 6', () => env.node.status().commandLevel >= 6);
  const first = clientOf();
  const { token } = await first.access.bootstrap({ request_id: 'first' });
  first.close();
  admin = clientOf(token);
});
afterAll(() => admin.close());

/** Runs on a manual clock. */
class DayClock {
  passed = 0;
  /** The pending sleeps and their durations. */
  timer: { readonly ms: number; readonly done: PromiseWithResolvers<void> } | undefined;
  readonly runtime = {
    ...systemRuntime,
    unixNow: (): number => Date.now() + this.passed * DAY_MS,
    sleep: (ms: number, signal?: AbortSignal): Promise<void> => {
      const done = Promise.withResolvers<void>();
      signal?.addEventListener('abort', () => done.resolve(), { once: true });
      this.timer = { ms, done };
      return done.promise;
    },
  };

  async pass(days: number): Promise<void> {
    const before = this.timer;
    this.passed += days;
    before?.done.resolve();
    await pollUntil(() => this.timer !== before, { what: 'the next check' });
  }
}

const create = async (name: string, days: number): Promise<string> => {
  const allow = ['read:*'];
  const expires_in_ms = String(days * DAY_MS);
  return (await admin.access.create({ name, allow, expires_in_ms, request_id: name })).token;
};

test('token expiry is reported once, and again when a later expiry approaches', async () => {
  const token = await create('payment', 90);
  const days = new DayClock();
  const warnings: string[] = [];
  const client = clientOf(token, days.runtime);
  await watchGrantExpiry(client, ({ sentence }) => warnings.push(sentence));
  await pollUntil(() => days.timer !== undefined, { what: 'a sleep' });
  expect(days.timer?.ms).toBe(DAY_MS);
  await days.pass(75);
  expect(warnings).toEqual([]);
  await days.pass(2);
  expect(warnings).toEqual([
    expect.stringMatching(
      /^the token payment expires in 13 days \([\d-]+ [\d:]+ UTC\): extend it with rollcall token change payment --expires 90d$/,
    ),
  ]);
  await days.pass(1);
  expect(warnings).toHaveLength(1);
  await admin.access.change({
    name: 'payment',
    expires_in_ms: String(200 * DAY_MS),
    request_id: 'c',
  });
  await days.pass(1);
  await days.pass(115);
  expect(warnings).toHaveLength(2);
  client.close();
});

test('an administrator or a grant without expiry gets no warning about itself', async () => {
  const warnings: string[] = [];
  await watchGrantExpiry(admin, ({ sentence }) => warnings.push(sentence));
  expect(warnings).toEqual([]);
});

test('closing the client during the check causes no warning and no error', async () => {
  const client = clientOf(await create('late', 300));
  await client.access.list({});
  client.close();
  const warnings: unknown[] = [];
  await watchGrantExpiry(client, (end) => warnings.push(end));
  expect(warnings).toEqual([]);
});
