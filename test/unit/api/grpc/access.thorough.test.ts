// Access control over gRPC: authentication, read and write permissions, and revocation.
import { credentials, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { AccessClient } from '../../../../src/shared/schema/gen/rollcall/v1/Access.ts';
import type { CreateGrantRequest } from '../../../../src/shared/schema/gen/rollcall/v1/CreateGrantRequest.ts';
import type { GrantResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/GrantResponse.ts';
import type { RegistryClient } from '../../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { rpc, withToken } from '../../../support/grpc-client.ts';
import { until } from '../../../support/poll.ts';
import {
  call,
  type ServerFixture,
  failure,
  instance,
  newestLevel,
  startFixture,
} from './server-fixture.ts';

let fixture: ServerFixture;
let onDisk = '';
const opened: { close(): void }[] = [];

beforeEach(async () => {
  onDisk = '';
  const secrets = {
    random: (bytes: number) => Buffer.alloc(bytes, ++counter),
    bootstrapSecret: async () => onDisk,
  };
  fixture = await startFixture({ members: 3, secrets });
  await newestLevel(fixture.node);
});
afterEach(async () => {
  for (const client of opened.splice(0)) client.close();
  await fixture[Symbol.asyncDispose]();
});
let counter = 0;

function access(token = ''): AccessClient {
  const options = { 'grpc.use_local_subchannel_pool': 1, ...withToken(token) };
  const client = new (clientConstructors().Access)(
    fixture.address,
    credentials.createInsecure(),
    options,
  );
  opened.push(client);
  return client;
}
const registry = (token = ''): RegistryClient => fixture.registry(withToken(token));

const bootstrap = async (): Promise<string> => (await rpc(access(), 'bootstrap', {})).token;

const list = (by: string): Promise<unknown> => rpc(access(by), 'listGrants', {});

async function create(admin: string, request: CreateGrantRequest): Promise<string> {
  const start = (done: never): unknown => access(admin).createGrant(request, done);
  return (await call<GrantResponse__Output>(start as never)).token;
}

describe('access control', () => {
  test('is enabled by the first token, which can be created only once', async () => {
    const open = registry();
    await rpc(open, 'register', { instance: instance() });
    const admin = await bootstrap();
    expect(admin).toMatch(/^rct_[\w-]{43}$/);
    expect(await failure(rpc(access(), 'bootstrap', {}))).toMatchObject({
      code: status.FAILED_PRECONDITION,
      message: expect.stringContaining('--data-dir'),
    });
    const error = await failure(rpc(open, 'getInstance', { instance_id: 'p1' }));
    expect(error).toMatchObject({ code: status.UNAUTHENTICATED, reason: 'unauthenticated' });
    expect(error.message).toContain('ROLLCALL_TOKEN');
    const found = await rpc(registry(admin), 'getInstance', { instance_id: 'p1' });
    expect(found).toMatchObject({ instance: { instance_id: 'p1' } });
  });

  test('write access to the data directory allows replacing a lost first token', async () => {
    const lost = await bootstrap();
    const proof = 'something that nobody guesses';
    const send = (): Promise<GrantResponse__Output> => rpc(access(), 'bootstrap', { proof });
    expect(await failure(send())).toMatchObject({ code: status.PERMISSION_DENIED });
    onDisk = proof;
    const { token } = await send();
    expect(await list(token)).toMatchObject({ grants: [{ name: 'bootstrap', allow: ['all:*'] }] });
    expect(await failure(list(lost))).toMatchObject({ code: status.UNAUTHENTICATED });
  });

  test('can also be enabled with proof of write access to the data directory', async () => {
    onDisk = 'something that nobody guesses';
    const request = { proof: onDisk };
    const { token } = await rpc(access(), 'bootstrap', request);
    expect(await list(token)).toMatchObject({ closed: true });
    expect(await failure(list(''))).toMatchObject({ code: status.UNAUTHENTICATED });
  });

  test('shows each client only what it may read', async () => {
    const admin = await bootstrap();
    const one = await create(admin, { name: 'one', allow: ['register,deregister:one/*'] });
    const write = registry(admin);
    for (const namespace of ['one', 'two']) {
      await rpc(write, 'register', { instance: instance({ namespace }) });
    }
    const client = registry(one);
    const everything = { selector: { namespace: '*' } };
    expect(await rpc(client, 'listInstances', everything)).toMatchObject({
      instances: [{ namespace: 'one' }],
    });
    expect(await rpc(client, 'listServices', { namespace: '*' })).toMatchObject({
      services: [{ namespace: 'one', service_name: 'payment', total: 1 }],
    });
    const get = (namespace: string, instance_id: string) =>
      failure(rpc(client, 'getInstance', { namespace, instance_id }));
    expect(await get('two', 'p1')).toEqual(await get('nowhere', 'x'));
    const own = await rpc(access(one), 'listGrants', {});
    expect(own).toMatchObject({ grants: [{ name: 'one' }], closed: true });
    expect(
      await failure(rpc(client, 'register', { instance: instance({ namespace: 'two' }) })),
    ).toMatchObject({ code: status.PERMISSION_DENIED });
  });

  test('applies the current grant of each client to a repeated list request', async () => {
    const admin = await bootstrap();
    const team = await create(admin, { name: 'team', allow: ['read:one/*'] });
    for (const namespace of ['one', 'two'])
      await rpc(registry(admin), 'register', { instance: instance({ namespace }) });
    const request = { selector: { namespace: '*' } };
    const seenBy = async (token: string): Promise<string> => {
      const page = await rpc(registry(token), 'listInstances', request);
      return page.instances.map(({ namespace }) => namespace).join();
    };
    expect([await seenBy(admin), await seenBy(team)]).toEqual(['one,two', 'one']);
    await rpc(access(admin), 'changeGrant', { name: 'team', allow: ['read:two/*'] });
    expect([await seenBy(team), await seenBy(admin)]).toEqual(['two', 'one,two']);
  });

  test('records the principal as the actor of a change', async () => {
    const admin = await bootstrap();
    const watch = registry(admin).watch();
    const seen: unknown[] = [];
    watch.on('data', ({ changes }) => seen.push(...changes));
    watch.on('error', () => undefined);
    watch.write({ selector: {} });
    const ci = await create(admin, { name: 'ci@build', allow: ['register:default/payment'] });
    await rpc(registry(ci), 'register', { instance: instance() });
    await until('the change', () => seen.length > 0, 5000);
    expect(seen).toMatchObject([{ actor: 'ci@build' }]);
    watch.cancel();
  });
});

describe('an issued token', () => {
  const SECRET = 'a text of the caller that nobody guesses';
  const request = { name: 'ci', allow: ['read:*'], request_id: 'r' };

  test('stays valid when a late duplicate of its request arrives', async () => {
    const admin = await bootstrap();
    const ci = await create(admin, request);
    const late = await failure(create(admin, request));
    expect(late).toMatchObject({ code: status.ALREADY_EXISTS });
    expect(late.message).toContain('revoke ci');
    expect(await list(ci)).toMatchObject({ caller: 'ci' });
  });

  test('is the same for every attempt with a secret, even if the computed expiry differs', async () => {
    const admin = await bootstrap();
    const input = { ...request, secret: SECRET, expires_in_ms: 60_000 };
    const ci = await create(admin, input);
    expect(await create(admin, input)).toBe(ci);
    expect(await list(ci)).toMatchObject({ caller: 'ci' });
    const other = { ...input, allow: ['all:*'] };
    expect(await failure(create(admin, other))).toMatchObject({ code: status.INVALID_ARGUMENT });
    const next = await create(admin, { ...input, name: 'next', request_id: 'other' });
    expect(next).not.toBe(ci);
  });

  test('stays revoked when a late duplicate of its request arrives', async () => {
    const admin = await bootstrap();
    const input = { ...request, secret: SECRET };
    const ci = await create(admin, input);
    await rpc(access(admin), 'revokeGrant', { name: 'ci' });
    expect(await failure(create(admin, input))).toMatchObject({ code: status.NOT_FOUND });
    expect(await failure(list(ci))).toMatchObject({ code: status.UNAUTHENTICATED });
  });

  test('is returned again when a bootstrap is retried after a lost response', async () => {
    const input = { request_id: 'r', secret: SECRET };
    const send = (): Promise<GrantResponse__Output> => rpc(access(), 'bootstrap', input);
    const { token } = await send();
    expect((await send()).token).toBe(token);
    expect(await list(token)).toMatchObject({ caller: 'bootstrap' });
  });

  test.for([
    [{ secret: 'short' }, 'secret: has 5 bytes'],
    [{ secret: SECRET, request_id: '' }, 'secret: requires a request_id'],
  ] as const)('rejects %o', async ([fields, expected]) => {
    const admin = await bootstrap();
    const error = await failure(create(admin, { ...request, ...fields }));
    expect(error).toMatchObject({ code: status.INVALID_ARGUMENT });
    expect(error.message).toContain(expected);
  });

  test('can have its permissions changed by a retried call', async () => {
    const admin = await bootstrap();
    await create(admin, request);
    const change = { name: 'ci', expires_in_ms: 60_000, request_id: 'r' };
    const send = (): Promise<GrantResponse__Output> => rpc(access(admin), 'changeGrant', change);
    const { revision } = await send();
    expect(await send()).toMatchObject({ revision });
  });
});

describe('a stream', () => {
  interface Received {
    readonly messages: { readonly reset: boolean; readonly ids: readonly string[] }[];
    code: number | undefined;
  }

  function openWatch(token: string, selector: object = { namespace: '*' }): Received {
    const got: Received = { messages: [], code: undefined };
    const watch = registry(token).watch();
    watch.on('data', ({ reset, changes }: WatchResponse__Output) => {
      const ids = changes.map((one) => `${one.kind} ${one.instance?.namespace}`);
      got.messages.push({ reset, ids });
    });
    watch.on('error', (error: { code: number }) => {
      got.code = error.code;
    });
    watch.write({ selector });
    return got;
  }

  test('is narrowed, widened and ended as its grant changes', async () => {
    const admin = await bootstrap();
    const token = await create(admin, { name: 'x', allow: ['read:one/*', 'read:two/*'] });
    for (const namespace of ['one', 'two', 'three']) {
      await rpc(registry(admin), 'register', { instance: instance({ namespace }) });
    }
    const got = openWatch(token);
    await until('the state', () => got.messages.length === 1, 5000);
    expect(got.messages.at(-1)).toEqual({ reset: true, ids: ['PUT one', 'PUT two'] });
    const change = (allow: string[]): Promise<unknown> =>
      rpc(access(admin), 'changeGrant', { name: 'x', allow });
    await change(['read:two/*', 'read:three/*']);
    await until('a new reset', () => got.messages.length === 2, 5000);
    expect(got.messages.at(-1)).toEqual({ reset: true, ids: ['PUT three', 'PUT two'] });
    // Different permissions on the same scope do not affect a watcher.
    await change(['register:two/*', 'read:three/*']);
    await rpc(registry(admin), 'deregister', { namespace: 'three', instance_id: 'p1' });
    await rpc(registry(admin), 'deregister', { namespace: 'one', instance_id: 'p1' });
    await until('the change', () => got.messages.length === 3, 5000);
    expect(got.messages.at(-1)).toEqual({ reset: false, ids: ['REMOVE three'] });
    await rpc(access(admin), 'revokeGrant', { name: 'x' });
    await until('the end', () => got.code !== undefined, 1000);
    expect(got.code).toBe(status.UNAUTHENTICATED);
  });

  test('of a service that its grant cannot read is denied, not emptied', async () => {
    const admin = await bootstrap();
    const token = await create(admin, {
      name: 'x',
      allow: ['read:default/pay', 'read:default/ledger'],
    });
    const lost = openWatch(token, { services: ['pay'] });
    const shared = openWatch(token, { services: ['pay', 'ledger'] });
    await until('the states', () => lost.messages.length + shared.messages.length === 2, 5000);
    await rpc(access(admin), 'changeGrant', { name: 'x', allow: ['read:default/ledger'] });
    const again = openWatch(token, { services: ['pay'] });
    const hidden = openWatch(token, { services: ['ledger', 'other'] });
    const all = [lost, shared, again, hidden];
    await until('the denials', () => all.every(({ code }) => code !== undefined), 5000);
    expect(all.map(({ code }) => code)).toEqual(all.map(() => status.PERMISSION_DENIED));
    expect(all.map(({ messages }) => messages.length)).toEqual([1, 1, 0, 0]);
  });

  test('without a token ends when access control is enabled', async () => {
    const got = openWatch('');
    await until('the state', () => got.messages.length === 1, 5000);
    const beats = registry().heartbeatStream();
    let code: number | undefined;
    beats.on('error', (error: { code: number }) => {
      code = error.code;
    });
    beats.on('data', () => undefined);
    beats.write({});
    await bootstrap();
    await until('both streams to end', () => got.code !== undefined && code !== undefined, 5000);
    expect([got.code, code]).toEqual([status.UNAUTHENTICATED, status.UNAUTHENTICATED]);
  });
});
