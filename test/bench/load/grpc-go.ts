// Builds the load programs that use standard Go clients, and runs the one for watches.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { clientTlsFiles, clientToken } from '../../support/client-credentials.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
import { buildGo, ETCD_VERSION } from '../targets/go-program.ts';
import type { Target } from '../targets/target.ts';
import { percentile } from './closed-loop.ts';
import { cpuSeconds } from './process-cpu.ts';
import { type Changes, connectionsFor, type FanOut } from './watchers.ts';

const UPGRADES = ['google.golang.org/grpc@v1.86.0', 'google.golang.org/protobuf@v1.36.12'];

const sourceOf = (path: string): string => readFileSync(join(repositoryRoot(), path), 'utf8');

const digestOf = (source: string): string =>
  createHash('sha256').update(source).digest('hex').slice(0, 8);

export function buildConsulClient(): string {
  const main = sourceOf('test/bench/consul-api/main.go');
  return buildGo({
    name: `consul-client-${digestOf(main)}`,
    module: 'github.com/hashicorp/consul/api',
    // Consul 1.7 rejects the fields that later clients send.
    version: '1.4.0',
    main,
  });
}

/** Builds a program of test/bench/grpc-go, and returns the path of its executable. */
export function buildClient(...files: readonly string[]): string {
  const sources = [...files, 'credentials.go'].map((file) =>
    sourceOf(`test/bench/grpc-go/${file}`),
  );
  const [main = '', ...others] = sources;
  return buildGo({
    name: `grpc-go-client-${digestOf([...sources, ...UPGRADES].join(''))}`,
    module: 'go.etcd.io/etcd/client/v3',
    version: ETCD_VERSION,
    upgrades: UPGRADES,
    main,
    others,
    generator: {
      main: sourceOf('test/bench/grpc-go/stubs/main.go'),
      module: 'github.com/bufbuild/protocompile@v0.14.1',
      args: [join(repositoryRoot(), 'proto')],
    },
  });
}

/** The environment that credentials.go reads. */
export function credentialsOf({ addresses: [address = ''], security }: Target): NodeJS.ProcessEnv {
  const tls = clientTlsFiles(address);
  const keyPair = security === 'init' ? undefined : tls;
  return {
    BENCH_CA: tls?.ca.toString(),
    BENCH_CERT: keyPair?.cert.toString(),
    BENCH_KEY: keyPair?.key.toString(),
    BENCH_TOKEN: clientToken(address),
  };
}

/** Like `publishChanges`, for updates to a new service with this many instances. */
export async function publishWithGo(
  target: Target,
  { service, watchers, perSecond, seconds }: Omit<Changes, 'change'>,
  instances: number,
): Promise<Omit<FanOut, 'generatorLoad' | 'cpuMsByProcess'>> {
  const flags = {
    system: target.name === 'etcd' ? 'etcd' : 'rollcall',
    endpoints: target.addresses.join(),
    connections: connectionsFor(watchers),
    'per-second': perSecond,
    service,
    instances,
    watchers,
    seconds,
  };
  const args = Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
  const { stdout } = spawn(buildClient('main.go'), args, {
    env: credentialsOf(target),
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let cpuBefore = 0;
  for await (const line of createInterface(stdout)) {
    if (line === 'ready') {
      cpuBefore = cpuSeconds(target.pids());
      continue;
    }
    const latencies = (JSON.parse(line) as readonly number[]).toSorted((a, b) => a - b);
    const calls = latencies.length;
    const cpuMs = ((cpuSeconds(target.pids()) - cpuBefore) / calls) * 1000;
    const [p50Ms, p99Ms] = [percentile(latencies, 0.5), percentile(latencies, 0.99)];
    return { p50Ms, p99Ms, calls, errors: 0, cpuMs };
  }
  throw new Error('the Go client failed');
}
