// Test fixture: a node with access control, the Consul-compatible API and the native HTTP API.
import { bootstrap } from '../../../../../src/api/handlers/grants.ts';
import { callerWith } from '../../../../support/caller-with.ts';
import { adminContext } from '../../../api/contexts.ts';
import { startHttpFixture } from '../../../api/http/http-fixture.ts';
import { type ConsulFixtureOptions, fromAgent } from './consul-fixture.ts';
import { startWriteFixture } from './write-fixture.ts';

export const NODES = 'rollcall-consul-node';

/** Creates a token for each of these rules, and `admin`. */
export async function startAccessFixture(
  grants: Readonly<Record<string, string>>,
  options?: ConsulFixtureOptions,
) {
  const api = await startWriteFixture(options);
  const http = await startHttpFixture({ ...options, env: api.env });
  const input = { proof: '', requestId: '', secret: '' };
  const admin = await bootstrap(adminContext({ node: api.env.node }), input, callerWith(''));
  const tokens = new Map([['admin', admin.token]]);
  const headersOf = (name: string) => ({ authorization: `Bearer ${tokens.get(name)}` });
  const native = (name: string, method: string, path: string, body?: unknown) =>
    http.send(method, `/v1/${path}`, body, headersOf(name));
  for (const [name, rule] of Object.entries(grants)) {
    const { json } = await native('admin', 'POST', 'tokens', { name, allow: [rule] });
    tokens.set(name, json['token']);
  }
  return {
    api,
    http,
    tokens,
    native,
    registry: api.env.node.registry,
    /** Returns the status and body. */
    send: async (name: string, method: string, path: string, body: unknown, agent: string) => {
      const headers = { ...headersOf(name), ...fromAgent(agent) };
      const { status, text } = await api.send(method, `/v1/${path}`, body, headers);
      return `${status} ${text}`;
    },
    put: (name: string, path: string, body?: unknown, agent = '127.0.0.11') =>
      api.put(path, body, { ...headersOf(name), ...fromAgent(agent) }),
    get: (name: string, path: string, agent = '127.0.0.11') =>
      api.fetch(`/v1/${path}`, { headers: { ...headersOf(name), ...fromAgent(agent) } }),
    async [Symbol.asyncDispose]() {
      await http[Symbol.asyncDispose]();
      await api[Symbol.asyncDispose]();
    },
  };
}

/** A stored node, as a client of the native API writes it. */
export const nodeInstance = (agent: string, host: string, details: object = {}) => ({
  service_name: NODES,
  instance_id: `${NODES}:${agent}`,
  host,
  port: 0,
  permanent: true,
  origin: { source: 'consul', agent, details: JSON.stringify(details) },
});
