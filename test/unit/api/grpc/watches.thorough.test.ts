// Watch over gRPC: initial state, changes, resumption, limits and slow clients.
import { type ClientDuplexStream, type ServiceError, status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import type { RegistryClient } from '../../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import type { WatchRequest } from '../../../../src/shared/schema/gen/rollcall/v1/WatchRequest.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { failureOf, instance, startFixture } from './server-fixture.ts';

const fixture = disposeAfterAll(
  await startFixture({ limits: { watchesPerConnection: 4, watchOpenMs: 300 } }),
);
const client = fixture.registry();

type Fields = Record<string, unknown>;
const register = (overrides: Fields) => rpc(client, 'register', { instance: instance(overrides) });

class TestWatch implements Disposable {
  readonly messages: WatchResponse__Output[] = [];
  error: ServiceError | undefined;
  readonly stream: ClientDuplexStream<WatchRequest, WatchResponse__Output>;

  constructor(first: Fields | undefined, by: RegistryClient = client) {
    this.stream = by.watch();
    this.stream.on('data', (message: WatchResponse__Output) => this.messages.push(message));
    this.stream.on('error', (error: ServiceError) => {
      this.error = error;
    });
    if (first !== undefined) this.stream.write(first);
  }
  async next(count: number): Promise<readonly WatchResponse__Output[]> {
    await pollUntil(() => this.messages.length >= count || this.error !== undefined, {
      what: `${count} messages`,
      timeoutMs: 8000,
      explain: () => JSON.stringify(this.messages),
    });
    if (this.error !== undefined) throw this.error;
    return this.messages;
  }
  async failed() {
    await until('an error', () => this.error !== undefined, 8000);
    return failureOf(this.error as ServiceError);
  }
  /** Changes formatted as `put a` or `remove b reason`. */
  events(): readonly string[] {
    return this.messages.flatMap(({ changes }) =>
      changes.map(({ kind, instance: subject, reason }) =>
        [kind.toLowerCase(), subject?.instance_id, reason].join(' ').trim(),
      ),
    );
  }
  [Symbol.dispose](): void {
    this.stream.cancel();
  }
}

const inNamespace = (namespace: string, more: Fields = {}): Fields => ({
  selector: { namespace, ...more },
});

describe('Watch', () => {
  test('begins with a reset, even if the state is empty', async () => {
    using watch = new TestWatch(inNamespace('empty'));
    const [first] = await watch.next(1);
    expect(first).toMatchObject({ reset: true, more: false, changes: [] });
    expect(first?.resume_token).not.toBe('');
  });

  test('without a selector shows the namespace "default"', async () => {
    await register({ instance_id: 'in-default' });
    using watch = new TestWatch({});
    await watch.next(1);
    expect(watch.events()).toContain('put in-default');
  });

  test('sends the state, then one message per revision, each once and in order (G5)', async () => {
    const namespace = 'order';
    const { revision } = await register({ namespace, instance_id: 'a' });
    using watch = new TestWatch(inNamespace(namespace));
    await watch.next(1);
    const second = await register({ namespace, instance_id: 'b' });
    await rpc(client, 'deregister', { namespace, instance_id: 'a', reason: 'moving out' });
    await rpc(client, 'deregister', { namespace, instance_id: 'b' });
    const [first, ...rest] = await watch.next(4);
    expect(first).toMatchObject({ revision, reset: true });
    expect(rest.map((message) => Number(message.revision) - Number(second.revision))).toEqual([
      0, 1, 2,
    ]);
    expect(watch.events()).toEqual([
      'put a',
      'put b',
      'remove a moving out',
      'remove b deregistered',
    ]);
    expect(rest[1]?.changes[0]?.instance).toMatchObject({ namespace, service_name: 'payment' });
    expect(rest[1]?.changes[0]?.instance?.host).toBe('');
  });

  test('carries the whole record in a PUT', async () => {
    const namespace = 'whole';
    using watch = new TestWatch(inNamespace(namespace));
    await watch.next(1);
    const { generation } = await register({ namespace, tags: ['t'], metadata: { k: 'v' } });
    const [, message] = await watch.next(2);
    expect(message?.changes[0]).toMatchObject({
      kind: 'PUT',
      actor: '',
      instance: { host: '10.0.0.1', port: 8080, tags: ['t'], metadata: { k: 'v' }, generation },
    });
  });

  test('never splits a revision', async () => {
    const namespace = 'group';
    using watch = new TestWatch(inNamespace(namespace));
    await watch.next(1);
    await rpc(client, 'registerBatch', {
      instances: Array.from({ length: 50 }, (_, at) =>
        instance({ namespace, instance_id: `g${at}` }),
      ),
    });
    const [, message] = await watch.next(2);
    expect(message?.changes).toHaveLength(50);
  });

  test('splits a large state into messages within the size limit (G17)', async () => {
    const messageOutBytes = 64 * 1024;
    await using small = await startFixture({ limits: { messageOutBytes } });
    const registry = small.registry({ 'grpc.max_receive_message_length': messageOutBytes });
    const metadata = Object.fromEntries(
      Array.from({ length: 16 }, (_, at) => [`key-${at}`, 'v'.repeat(500)]),
    );
    const instances = Array.from({ length: 20 }, (_, at) =>
      instance({ instance_id: `i${at}`, metadata }),
    );
    await rpc(registry, 'registerBatch', { instances });
    using watch = new TestWatch({}, registry);
    await pollUntil(() => watch.error !== undefined || watch.messages.at(-1)?.more === false, {
      what: 'the whole state',
      timeoutMs: 8000,
    });
    expect(watch.error).toBeUndefined();
    expect(watch.events()).toHaveLength(20);
  });

  test('with healthy_only follows the state, not the events', async () => {
    const namespace = 'healthy';
    await register({ namespace, instance_id: 'h', status: 'STARTING' });
    using watch = new TestWatch(inNamespace(namespace, { healthy_only: true }));
    await watch.next(1);
    const setStatus = (request: Fields) =>
      rpc(client, 'setStatus', { namespace, instance_id: 'h', ...request });
    await setStatus({ status: 'HEALTHY' });
    await setStatus({ maintenance: 'ON', force: true });
    await setStatus({ maintenance: 'OFF' });
    await watch.next(4);
    expect(watch.events()).toEqual(['put h', 'remove h no_longer_matches', 'put h']);
  });

  test('continues after the client half-closes', async () => {
    const namespace = 'half';
    using watch = new TestWatch(inNamespace(namespace));
    watch.stream.end();
    await watch.next(1);
    await register({ namespace });
    await watch.next(2);
    expect(watch.events()).toEqual(['put p1']);
  });

  test('resumes exactly after a token', async () => {
    const namespace = 'resume';
    using before = new TestWatch(inNamespace(namespace));
    await before.next(1);
    await register({ namespace, instance_id: 'r1' });
    const token = (await before.next(2))[1]?.resume_token;
    await register({ namespace, instance_id: 'r2' });
    await register({ namespace, instance_id: 'r3' });
    using after = new TestWatch({ ...inNamespace(namespace), resume_token: token });
    const messages = await after.next(2);
    expect(messages.map(({ reset }) => reset)).toEqual([false, false]);
    expect(after.events()).toEqual(['put r2', 'put r3']);
  });

  test('accepts acknowledgements, even of revisions that were not sent', async () => {
    const namespace = 'acks';
    using watch = new TestWatch({ ...inNamespace(namespace), acknowledges: true });
    await watch.next(1);
    watch.stream.write({ acknowledge: '99999' });
    watch.stream.write({});
    await register({ namespace });
    await watch.next(2);
    expect(watch.error).toBeUndefined();
  });

  test('sends a progress mark within 5 s', { timeout: 15_000 }, async () => {
    using watch = new TestWatch(inNamespace('quiet'));
    await watch.next(1);
    const started = performance.now();
    const [, progress] = await watch.next(2);
    expect(performance.now() - started).toBeLessThan(5500);
    expect(progress).toMatchObject({ reset: false, changes: [] });
  });
});

describe('a Watch is rejected', () => {
  test.for([
    [{ selector: { namespace: 'A' } }, 'selector.namespace: has a capital letter; a DNS label'],
    [{ selector: { statuses: [9] } }, 'selector.statuses[0]: 9 is not a Status'],
    [{ read: { consistency: 3 } }, 'read.consistency: 3 is not a Consistency'],
    [{ resume_token: 'garbled' }, 'resume_token: is malformed'],
  ])('for %j', async ([request, message]) => {
    using watch = new TestWatch(request as Fields);
    const error = await watch.failed();
    expect(error.code).toBe(status.INVALID_ARGUMENT);
    expect(error.message.startsWith(message as string)).toBe(true);
  });

  test('for a token of another selector', async () => {
    using watch = new TestWatch(inNamespace('token-a'));
    const [first] = await watch.next(1);
    using other = new TestWatch({ ...inNamespace('token-b'), resume_token: first?.resume_token });
    const error = await other.failed();
    expect(error.message).toBe('resume_token: was made for another selector');
  });

  test('for a selector in a later message', async () => {
    using watch = new TestWatch(inNamespace('later'));
    await watch.next(1);
    watch.stream.write(inNamespace('later'));
    const error = await watch.failed();
    expect(error.message).toBe('selector: is allowed in the first message only');
  });

  test('when it closes without a first message', async () => {
    using watch = new TestWatch(undefined);
    watch.stream.end();
    const error = await watch.failed();
    expect(error.message).toBe('selector: the stream closed before its first message');
  });

  test('when its first message does not arrive in time', async () => {
    using watch = new TestWatch(undefined);
    const error = await watch.failed();
    expect(error).toMatchObject({ code: status.DEADLINE_EXCEEDED, reason: 'deadline_exceeded' });
    expect(error.message).toContain('limit 300 ms');
  });

  test('over the per-connection limit, without affecting other watches (G17)', async () => {
    const crowded = fixture.registry();
    const namespace = 'crowd';
    const open = Array.from({ length: 4 }, () => new TestWatch(inNamespace(namespace), crowded));
    for (const watch of open) await watch.next(1);
    using fifth = new TestWatch(inNamespace(namespace), crowded);
    const error = await fifth.failed();
    expect(error).toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
      reason: 'resource_exhausted',
    });
    expect(error.message).toContain('watches per connection, limit 4');
    expect(error.retryAfterMs).toBeGreaterThan(0);
    await register({ namespace });
    for (const watch of open) await watch.next(2);
    // Each connection has its own count, and ending a watch frees a slot.
    using elsewhere = new TestWatch(inNamespace(namespace));
    await elsewhere.next(1);
    open.pop()?.stream.cancel();
    await pollUntil(
      async () => {
        using again = new TestWatch(inNamespace(namespace), crowded);
        await again.next(1);
        return true;
      },
      { what: 'a free slot', timeoutMs: 5000 },
    );
    for (const watch of open) watch.stream.cancel();
  });
});

describe('a watcher that disconnects', () => {
  test('leaves nothing behind in the hub', async () => {
    await until('earlier watches to close', () => fixture.node.watches.count === 0, 5000);
    const gone = fixture.registry();
    using watch = new TestWatch(inNamespace('gone'), gone);
    await watch.next(1);
    expect(fixture.node.watches.count).toBe(1);
    watch.stream.cancel();
    await until('the cursor to close', () => fixture.node.watches.count === 0, 5000);
  });
});
