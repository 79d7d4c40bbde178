// Test fixture: two real in-process clusters, and mirrors from `west` into `east`.
import { randomUUID } from 'node:crypto';
import { type RegistryClient, watch } from '../../../../src/client/index.ts';
import { listMirrors } from '../../../../src/integrations/mirror/administration.ts';
import { runMirror } from '../../../../src/integrations/mirror/mirror.ts';
import type { MirrorOptions } from '../../../../src/integrations/mirror/options.ts';
import { RollcallSource } from '../../../../src/integrations/mirror/rollcall-source.ts';
import type { ServicePattern } from '../../../../src/integrations/mirror/service-pattern.ts';
import type { Instance } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { clientFor } from '../../../support/client-for.ts';
import { pollUntil } from '../../../support/poll.ts';
import { type FixtureOptions, newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';

export const record = (id: string, fields: Instance = {}): Instance => ({
  service_name: 'payment',
  instance_id: id,
  host: '127.0.0.1',
  port: 8080,
  ttl_ms: 600_000,
  ...fields,
});

export async function startSite(options: FixtureOptions = {}) {
  const limits = { ttlMinMs: 500, drainMinMs: 100, ...options.limits };
  const fixture = await startFixture({ ...options, limits });
  await newestLevel(fixture.node);
  const client = clientFor([fixture.address]);
  const list = async (service: string) =>
    (await client.listInstances({ selector: { namespace: '*', services: [service] } })).instances;
  /** As in `west:a HEALTHY`. */
  const statuses = async (service = 'payment-west') =>
    (await list(service)).map(({ instance_id: id, status }) => `${id} ${status}`).join(', ');
  return {
    ...fixture,
    fixture,
    client,
    list,
    statuses,
    put: (...instances: Instance[]) => client.registerBatch({ instances }),
    /** Registers them as a library does, so that each can be a last resort alone. */
    putOwn: (...instances: Instance[]) =>
      client.registerBatch({ instances, self_registered: true }),
    mirror: async () => (await listMirrors(client))[0],
    async shows(expected: string, service?: string): Promise<void> {
      let seen = '';
      const isShown = async () => (seen = await statuses(service)) === expected;
      await pollUntil(isShown, { what: `"${expected}"`, explain: () => seen });
    },
    async [Symbol.asyncDispose]() {
      client.close();
      await fixture[Symbol.asyncDispose]();
    },
  };
}

interface Address {
  readonly address: string;
}

interface StartOptions extends Partial<MirrorOptions> {
  readonly only?: readonly ServicePattern[];
  /** The client of the source. */
  readonly remote?: RegistryClient;
}

export function startMirror(from: Address, to: Address, options: StartOptions = {}) {
  const { name = 'west', only = [], remote = clientFor([from.address]) } = options;
  const { client = clientFor([to.address]) } = options;
  const stop = new AbortController();
  const logged: string[] = [];
  const log: MirrorOptions['log'] = (_level, _event, text) => void logged.push(text);
  const running = runMirror(
    {
      name,
      client,
      source: new RollcallSource(remote, { name, only, probeMs: 50, log }),
      guardsRemovals: true,
      staleAfterMs: 30_000,
      process: randomUUID(),
      requestId: randomUUID,
      log,
      ...options,
    },
    stop.signal,
  );
  const dispose = async (): Promise<void> => {
    stop.abort();
    await running;
    client.close();
    remote.close();
  };
  return {
    logged,
    logs: (start: string, times = 1) =>
      pollUntil(() => logged.filter((line) => line.startsWith(start)).length >= times, {
        what: `the mirror to log "${start}"`,
        explain: () => logged.join('\n'),
      }),
    stop: dispose,
    [Symbol.asyncDispose]: dispose,
  };
}

/** A watcher that reports `id` as in use, like a client with a request in flight, until released. */
export async function useInstance(site: Address, service: string, id: string) {
  const client = clientFor([site.address]);
  const stop = new AbortController();
  const started = Promise.withResolvers<void>();
  const inUse = { ids: () => [id], onChange: () => () => undefined };
  const options = { selector: { services: [service] }, resumeToken: '', acknowledges: true, inUse };
  const watching = (async () => {
    for await (const _ of watch(client, { ...options, signal: stop.signal })) started.resolve();
  })();
  await started.promise;
  const release = async (): Promise<void> => {
    stop.abort();
    await watching;
    client.close();
  };
  return { release, [Symbol.asyncDispose]: release };
}
