// A stand-in for Consul, a real node with the Consul-compatible API, and a mirror between them.
import { MIRROR_SOURCE } from '../../../../../src/shared/model/consul/names.ts';
import { listMirrors } from '../../../../../src/integrations/mirror/administration.ts';
import {
  ConsulSource,
  type ConsulSourceOptions,
} from '../../../../../src/integrations/consul/mirror/consul-source.ts';
import { ConsulClient } from '../../../../../src/integrations/consul/mirror/http-client.ts';
import { clientFor } from '../../../../support/client-for.ts';
import { pollUntil, until } from '../../../../support/poll.ts';
import { startWriteFixture } from '../api/write-fixture.ts';
import { ConsulStandIn, type Registration } from './consul-stand-in.ts';
import { startMirror } from '../../mirror/mirror-fixture.ts';

const shows = (read: () => string | Promise<string>) => async (expected: string) => {
  let seen = '';
  const holds = async () => (seen = await read()) === expected;
  await pollUntil(holds, { what: `"${expected}"`, explain: () => seen });
};

export async function startSides(...entries: readonly Registration[]) {
  const consul = await ConsulStandIn.start();
  const api = await startWriteFixture();
  const local = clientFor([api.env.address]);
  consul.put(...entries);
  const list = async () =>
    (await local.listInstances({})).instances.filter(
      (one) => one.service_name !== 'rollcall-mirror',
    );
  const summary = async () =>
    (await list()).map((one) => `${one.instance_id} ${one.status}`).join(', ');
  const probes = () => consul.requests.filter((one) => one.includes('service/consul')).length;
  return {
    consul,
    api,
    local,
    list,
    summary,
    rollcallShows: shows(summary),
    consulShows: shows(() => consul.summary),
    status: async () => (await listMirrors(local))[0],
    /** Waits until the mirror has had the time to make a wrong write. */
    async settle(): Promise<void> {
      const before = probes();
      await until('further probes', () => probes() >= before + 4);
    },
    mirror(options: Partial<ConsulSourceOptions> = {}) {
      const client = clientFor([api.env.address]);
      const { guardsRemovals = true } = options;
      const source = new ConsulSource({
        client,
        consul: new ConsulClient({ url: consul.url }),
        exports: false,
        guardsRemovals,
        probeMs: 20,
        log: () => undefined,
        ...options,
      });
      const engine = { name: 'consul', client, source, origin: MIRROR_SOURCE, guardsRemovals };
      return startMirror(api.env, api.env, engine);
    },
    async [Symbol.asyncDispose]() {
      local.close();
      consul[Symbol.dispose]();
      await api[Symbol.asyncDispose]();
    },
  };
}
