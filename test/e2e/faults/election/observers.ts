// dig, consul-template, the proxy and a gRPC xDS client, which follow the service `payment`.
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import { bodyOf } from '../../../support/spawned-program.ts';
import type { Interval } from '../../../support/work-log.ts';
import { installConsulTemplate } from '../../interop/consul/clients/consul-template.ts';
import { eventually } from '../../interop/eventually.ts';
import { GrpcClient } from '../../interop/xds/clients.ts';
import { python } from '../../interop/xds/installation.ts';
import { endpointsOf } from '../chaos/traffic/incidents/production-cluster.ts';
import { PORTS, VOTERS, WEST } from '../chaos/traffic/incidents/hosts.ts';
import type { Election, Site } from './election.ts';

const PROXY_PORT = 8000;

interface Observers extends Disposable {
  /** Waits until all have found the holder, checks what they saw before, and summarizes it. */
  verify(holder: Interval): Promise<string>;
}

const hostsIn = (text: string): readonly string[] => WEST.filter((host) => text.includes(host));

export async function observe(site: Site, election: Election): Promise<Observers> {
  const { workspace, cluster } = site;
  const env = cluster.environmentOf('callers', VOTERS);
  const cli = (name: string, args: string) => workspace.spawn(name, workspace.rollcall(args), env);
  const proxy = cli(
    'proxy',
    `proxy --http --service payment:http --listen 127.0.0.1:${PROXY_PORT}`,
  );
  const bootstrap = cli(
    'bootstrap',
    `xds bootstrap --endpoints ${endpointsOf([VOTERS[0]])} --token-file ${env.ROLLCALL_TOKEN}`,
  );
  await bootstrap.exited();
  const grpc = new GrpcClient('gRPC', await python(), {
    GRPC_XDS_BOOTSTRAP_CONFIG: /^\{.*\}$/ms.exec(bootstrap.output)?.[0],
    GRPC_TRACE: 'xds_resolver',
  });
  workspace.keepOutput('grpc', grpc.program);
  workspace.write('list.tpl', 'list:{{ range service "payment" }} {{ .Address }}{{ end }}\n');
  const flags = '-dry -template=list.tpl -consul-retry-attempts=0 -consul-retry-max-backoff=1s';
  const template = workspace.spawn(
    'template',
    [await installConsulTemplate(), ...flags.split(' ')],
    {
      CONSUL_HTTP_ADDR: `https://${VOTERS[1]}:${PORTS.consul}`,
      CONSUL_CACERT: cluster.ca,
      CONSUL_TOKEN: readFileSync(env.ROLLCALL_TOKEN, 'utf8'),
    },
  );

  const stop = new AbortController();
  const sample = <T>(read: () => Promise<T>): readonly T[] => {
    const samples: T[] = [];
    void (async () => {
      for (; !stop.signal.aborted; await delay(100))
        samples.push(
          ...(await read().then(
            (one) => [one],
            () => [],
          )),
        );
    })();
    return samples;
  };
  let turn = 0;
  const digs = sample(() => election.dig(VOTERS[turn++ % VOTERS.length]));
  const lists = {
    dig: () => digs,
    'consul-template': () => (template.output.match(/^list:.*/gm) ?? []).map(hostsIn),
    gRPC: () => (grpc.program.output.match(/endpoints: .*/g) ?? []).map(hostsIn),
  };
  const responses = {
    proxy: sample(() => bodyOf(PROXY_PORT, '/')),
    gRPC: sample(() => grpc.call('payment')),
  };
  return {
    async verify({ name: host, token }) {
      const counts: string[] = [];
      for (const [name, read] of Object.entries(lists)) {
        await eventually(`the list of ${name}`, () => read().at(-1), [host]);
        expect(
          read().filter((list) => list.length > 1),
          name,
        ).toEqual([]);
        counts.push(`${read().length} lists of ${name}`);
      }
      for (const [name, all] of Object.entries(responses)) {
        await eventually(`the response to ${name}`, () => all.at(-1), String(token));
        const tokens = all.map(Number).filter(Boolean);
        expect(tokens, name).toEqual(tokens.toSorted((one, other) => one - other));
        counts.push(`${tokens.length} responses to ${name}`);
      }
      return counts.join(', ');
    },
    [Symbol.dispose]() {
      stop.abort();
      for (const program of [proxy, grpc.program, template]) program.killTree();
    },
  };
}
