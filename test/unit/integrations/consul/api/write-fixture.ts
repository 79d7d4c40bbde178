// Shorthands for tests of the Consul write routes, which inspect the node's state directly.
import { recordEntry } from '../../../../../src/integrations/consul/format/entries.ts';
import type { HealthEntry } from '../../../../../src/integrations/consul/format/entry-types.ts';
import { type DecodedInstance, decodeInstance } from '../../../../../src/core/registry/index.ts';
import { newestLevel } from '../../../api/grpc/server-fixture.ts';
import type { HttpFixture } from '../../../api/http/http-fixture.ts';
import { type ConsulFixtureOptions, fromAgent, startConsulFixture } from './consul-fixture.ts';

export const AGENT = '127.0.0.7';

export interface WriteFixture extends HttpFixture {
  /** Sends a PUT from AGENT, unless the headers name another one. Returns the status and body. */
  put(path: string, body?: unknown, headers?: Record<string, string>): Promise<string>;
  register(body: unknown, query?: string): Promise<string>;
  instance(id: string): DecodedInstance | undefined;
  entry(id: string): HealthEntry | undefined;
  /** Each check of the service as `CheckID status`, followed by its output or notes. */
  checks(id: string): readonly string[] | undefined;
}

export async function startWriteFixture(options?: ConsulFixtureOptions): Promise<WriteFixture> {
  const api = await startConsulFixture(options);
  await newestLevel(api.env.node);
  const put: WriteFixture['put'] = async (path, body, headers) => {
    const reply = await api.send('PUT', `/v1/${path}`, body, { ...fromAgent(AGENT), ...headers });
    return `${reply.status} ${reply.text}`.trim();
  };
  /** `id` is an instance_id, or the ID of one of AGENT's services. */
  const recordOf = (id: string) => {
    const { registry } = api.env.node;
    return registry.get('default', `${id}:${AGENT}`) ?? registry.get('default', id);
  };
  const entry: WriteFixture['entry'] = (id) => {
    const record = recordOf(id);
    return record && recordEntry(record, 'dc1');
  };
  return {
    ...api,
    put,
    register: (body, query = '') => put(`agent/service/register${query}`, body),
    instance(id) {
      const record = recordOf(id);
      return record && decodeInstance(record.encoded);
    },
    entry,
    checks: (id) =>
      entry(id)
        ?.Checks.filter(({ CheckID }) => CheckID !== 'serfHealth')
        .map((one) => `${one.CheckID} ${one.Status} ${one.Output || one.Notes}`.trim()),
  };
}
