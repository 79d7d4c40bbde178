// Test fixture: a proxy in front of one instance that has a restart timeout.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { Socket } from 'node:net';
import { expect } from 'vitest';
import { processRuntime } from '../../../../src/client/core/process.ts';
import type { ListenAddress } from '../../../../src/programs/proxy/events.ts';
import type { ProxyOptions } from '../../../../src/programs/proxy/proxy.ts';
import { Route } from '../../../../src/programs/proxy/route.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { RESTART_TIMEOUT_KEY } from '../../../../src/shared/model/lifecycle/restart-timeout.ts';
import { pollUntil } from '../../../support/poll.ts';
import {
  dialTo,
  type ProxyFixture,
  proxyFixture,
  type TcpInstance,
  tcpInstance,
} from './proxy-fixture.ts';

export const RESTART_MS = 10_000;

export const post = (body: string, lines = ''): string =>
  `POST / HTTP/1.1\r\nHost: a\r\n${lines}Content-Length: ${body.length}\r\n\r\n${body}`;
export const ok = (body: string): string =>
  `HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
export const until = (condition: () => boolean, what: string): Promise<void> =>
  pollUntil(condition, { what, timeoutMs: 10_000 });

interface ProxyWithClients extends ProxyFixture {
  readonly route: Route;
  send(text: string): Socket;
  untilHeld(count: number): Promise<void>;
  expectResponse(client: Socket, body: string): Promise<void>;
}

export interface RestartFixture extends ProxyWithClients {
  /** Registers an instance, always with the same id. */
  put(at: ListenAddress, restartMs?: number): void;
  /** Deregisters the instance, and resolves once the proxy knows. */
  leave(): Promise<void>;
}

export async function proxyWithClients(options: Partial<ProxyOptions>): Promise<ProxyWithClients> {
  const env = await proxyFixture(() => undefined, options);
  const route = defined(
    env.proxy.routes.find((one) => one instanceof Route),
    'the route',
  );
  const clients: Socket[] = [];
  return {
    ...env,
    route,
    send(text) {
      const client = dialTo(env.port).on('error', () => undefined);
      clients.push(client);
      client.write(text, 'latin1');
      return client;
    },
    untilHeld: (count) => until(() => route.held === count, `${count} held requests`),
    async expectResponse(client, body) {
      expect(String(await once(client, 'data'))).toBe(ok(body));
    },
    async [Symbol.asyncDispose]() {
      for (const client of clients) client.destroy();
      await env[Symbol.asyncDispose]();
    },
  };
}

export async function restartFixture(
  first: ListenAddress,
  options: Partial<ProxyOptions>,
  clock: 'running' | 'frozen' = 'running',
): Promise<RestartFixture> {
  const runtime = clock === 'frozen' ? { ...processRuntime, now: () => 0 } : processRuntime;
  const env = await proxyWithClients({ runtime, ...options });
  const { balancer } = env.route;
  const put = ({ host, port }: ListenAddress, restartMs = RESTART_MS): void => {
    const metadata = { [RESTART_TIMEOUT_KEY]: String(restartMs) };
    env.registry.put('payment', { id: 'only', host, port, metadata });
  };
  put(first);
  await balancer.ready();
  return {
    ...env,
    put,
    leave() {
      env.registry.remove('only');
      return until(() => balancer.picker.instances.length === 0, 'the departure');
    },
  };
}

/** Responds to each complete request with `name`, and records its body. */
export async function webInstance(
  name: string,
  port?: number,
): Promise<TcpInstance & { readonly bodies: readonly string[] }> {
  const bodies: string[] = [];
  const server = createServer((request, response) => {
    let body = '';
    request.on('data', (bytes) => {
      body += String(bytes);
    });
    request.on('end', () => {
      bodies.push(body);
      response.sendDate = false;
      response.removeHeader('Connection');
      response.writeHead(200, { 'Content-Length': name.length }).end(name);
    });
  });
  server.keepAliveTimeout = 0;
  return { ...(await tcpInstance((socket) => server.emit('connection', socket), port)), bodies };
}
