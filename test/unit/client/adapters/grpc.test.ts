// Service discovery for grpc-js clients, against real gRPC servers.
import {
  type ClientUnaryCall,
  connectivityState,
  credentials,
  makeGenericClientConstructor,
  Metadata,
  Server,
  type ServiceDefinition,
  type ServiceError,
  status,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { fixed, type Rollcall } from '../../../../src/client/sdk.ts';
import { type TestRegistry, testRegistry } from '../../../../src/client/testing/test-registry.ts';
import { bindGrpc } from '../../../support/bind-grpc.ts';
import { deadPort } from './http-instances.ts';
import { until } from '../../../support/poll.ts';

const asText = { serialize: (text: string) => Buffer.from(text), deserialize: String };
const ECHO: ServiceDefinition = {
  ask: {
    path: '/test.Echo/Ask',
    requestStream: false,
    responseStream: false,
    requestSerialize: asText.serialize,
    requestDeserialize: asText.deserialize,
    responseSerialize: asText.serialize,
    responseDeserialize: asText.deserialize,
  },
};
const EchoClient = makeGenericClientConstructor(ECHO, 'Echo');

interface Echo extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
}

async function echo(reply: string, address?: string): Promise<Echo> {
  const server = new Server();
  const ask: UntypedHandleCall = (
    _call: unknown,
    done: (error: Partial<ServiceError> | null, value?: string) => void,
  ) => {
    if (reply === '') done({ code: status.UNAVAILABLE, details: 'closing' });
    else done(null, reply);
  };
  server.addService(ECHO, { ask });
  const port = await bindGrpc(server, address);
  return {
    host: '127.0.0.1',
    port,
    [Symbol.asyncDispose]: async () => server.forceShutdown(),
  };
}

function echoStub(
  client: Rollcall,
  service: string,
  options = client.grpc({ policy: 'round-robin' }),
) {
  const stub = new EchoClient(`rollcall:///${service}`, credentials.createInsecure(), options);
  return {
    ask: (waitMs = 10_000, onCall = (_call: ClientUnaryCall): void => undefined) =>
      new Promise<string>((resolve, reject) => {
        const done = (error: ServiceError | null, value: string): void =>
          error === null ? resolve(value) : reject(error);
        const metadata = new Metadata();
        metadata.set('x-user', 'ann');
        onCall(
          stub['ask']?.('?', metadata, { deadline: Date.now() + waitMs }, done) as ClientUnaryCall,
        );
      }),
    ready: () =>
      new Promise<void>((resolve, reject) =>
        stub.waitForReady(Date.now() + 10_000, (error) =>
          error === undefined ? resolve() : reject(error),
        ),
      ),
    state: () => stub.getChannel().getConnectivityState(false),
    close: () => stub.close(),
  };
}

function downRegistry(): TestRegistry {
  const registry = testRegistry();
  registry.goAway();
  return registry;
}

describe('a gRPC client', () => {
  test('holds a call that a crashed instance refuses, for a successor at its address', async () => {
    await using old = await echo('old');
    const registry = testRegistry();
    await using client = registry.client();
    const id = registry.put('echo', { ...old, restartTimeoutMs: 10_000 });
    const { ask, close, state } = echoStub(client, 'echo');
    expect(await ask()).toBe('old');
    await old[Symbol.asyncDispose]();
    await until('the connection to close', () => state() !== connectivityState.READY);
    const held = ask();
    const service = client.service('echo', { policy: 'round-robin' });
    await until('a held call', () => service.heldRequests === 1);
    registry.remove(id, { reason: 'crashed' });
    await using successor = await echo('new', `127.0.0.1:${old.port}`);
    registry.put('echo', successor);
    expect(await held).toBe('new');
    close();
  });

  test('holds a call for a successor at the same address, within its deadline', async () => {
    await using old = await echo('old');
    const registry = testRegistry();
    await using client = registry.client();
    const id = registry.put('echo', { ...old, restartTimeoutMs: 10_000 });
    const { ask, close, state } = echoStub(client, 'echo');
    expect(await ask()).toBe('old');
    registry.remove(id);
    await old[Symbol.asyncDispose]();
    await until('the connection to close', () => state() !== connectivityState.READY);
    await expect(ask(20)).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED });
    const held = ask();
    await until(
      'a held call',
      () => client.service('echo', { policy: 'round-robin' }).heldRequests === 1,
    );
    await using successor = await echo('new', `127.0.0.1:${old.port}`);
    registry.put('echo', successor);
    expect(await held).toBe('new');
    close();
  });

  test('rotates over instances, and skips removed and dead ones', async () => {
    await using one = await echo('one');
    await using other = await echo('other');
    const [host = '', port] = (await deadPort()).split(':');
    const registry = testRegistry();
    await using client = registry.client();
    registry.put('echo', one);
    const leaving = registry.put('echo', other);
    registry.put('echo', { host, port: Number(port) });
    const { ask, close } = echoStub(client, 'echo');
    const replies = new Set([await ask(), await ask(), await ask(), await ask()]);
    expect(replies).toEqual(new Set(['one', 'other']));
    registry.remove(leaving);
    await registry.advance(0);
    expect(new Set([await ask(), await ask(), await ask()])).toEqual(new Set(['one']));
    close();
  });

  test('closes the channel of a removed instance while others have no channel', async () => {
    await using removed = await echo('removed');
    const registry = testRegistry();
    await using client = registry.client();
    const leaving = registry.put('echo', removed);
    // With affinity, only the instance that the key maps to gets a channel.
    const options = client.grpc({ affinity: { header: 'x-user' } });
    const { ask, state, close } = echoStub(client, 'echo', options);
    expect(await ask()).toBe('removed');
    {
      await using one = await echo('added');
      await using other = await echo('added');
      registry.put('echo', one);
      registry.put('echo', other);
      registry.remove(leaving);
      await registry.advance(0);
      expect(await ask()).toBe('added');
    }
    // Only the removed instance's server is still running.
    await until('the channel to close', () => state() !== connectivityState.READY);
    close();
  });

  test('waits for the first registry response, and reports why no instance is available', async () => {
    await using client = fixed({ empty: [] });
    const { ask, close } = echoStub(client, 'empty');
    await expect(ask()).rejects.toMatchObject({
      code: status.UNAVAILABLE,
      details: 'no instance of empty: 0 instances registered as empty in namespace default',
    });
    close();
  });

  describe('before the first registry response', () => {
    test('honours its deadline, cancellation and closing of the client', async () => {
      await using client = downRegistry().client();
      const { ask, close } = echoStub(client, 'echo');
      await expect(ask(50)).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED });
      const cancelled = ask(10_000, (call) => call.cancel());
      await expect(cancelled).rejects.toMatchObject({ code: status.CANCELLED });
      const closed = ask();
      close();
      await expect(closed).rejects.toMatchObject({ code: status.UNAVAILABLE });
    });

    test('supports waiting for readiness', async () => {
      await using one = await echo('one');
      const registry = downRegistry();
      await using client = registry.client();
      const { ask, ready, close } = echoStub(client, 'echo');
      const waited = ready();
      registry.put('echo', one);
      registry.comeBack();
      await registry.advance(10_000);
      await waited;
      expect(await ask()).toBe('one');
      close();
    });
  });
});

test('calls with the same affinity header go to the same instance', async () => {
  await using one = await echo('one');
  await using other = await echo('other');
  await using client = fixed({ echo: [one, other].map(({ host, port }) => `${host}:${port}`) });
  const options = client.grpc({ affinity: { header: 'X-User' } });
  const stub = new EchoClient('rollcall:///echo', credentials.createInsecure(), options);
  const echoAs = (user: number): Promise<string> =>
    new Promise((resolve, reject) => {
      const metadata = new Metadata();
      metadata.set('x-user', String(user));
      stub['ask']?.('?', metadata, (error: ServiceError | null, value: string) =>
        error === null ? resolve(value) : reject(error),
      );
    });
  const round = (): Promise<string[]> =>
    Promise.all(Array.from({ length: 40 }, (_, at) => echoAs(at)));
  const first = await round();
  expect(new Set(first)).toEqual(new Set(['one', 'other']));
  expect(await round()).toEqual(first);
  stub.close();
});
