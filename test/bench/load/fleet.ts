// Runs test/bench/grpc-go/fleet. Several generators share a large fleet, so that the handshakes and the
// garbage collection of one delay only its own heartbeats.
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Target } from '../targets/target.ts';
import { buildClient, credentialsOf } from './grpc-go.ts';

const PROCESSES_PER_GENERATOR = 3000;

/** `heartbeats` waits until every process has had one more acknowledged. */
type Command =
  'prepare' | 'start' | 'change' | 'burst' | 'heartbeats' | `offer ${number} ${number}s`;

interface Counts {
  readonly served: number;
  readonly unfinished: number;
  readonly errors: number;
  readonly expired: number;
}

export interface FleetOptions {
  readonly processes: number;
  readonly serviceSize: number;
  readonly ttlSeconds?: number;
  /** Default: all nodes. */
  readonly endpoints?: readonly string[];
  /** The calls that `offer 0` keeps open. */
  readonly inFlight?: number;
  /** Heartbeats and offered calls go to this URL, each on a new connection. */
  readonly httpUrl?: string | undefined;
  /** Go durations. Default: those of grpc-go. */
  readonly dialing?: Readonly<Record<'connect-timeout' | 'max-backoff', string>> | undefined;
}

export interface Fleet extends Disposable {
  run(command: Command): Promise<Counts & { readonly ms: number }>;
  /** The sum over all commands so far. */
  total(count: keyof Counts): number;
}

const sum = (all: readonly Counts[], count: keyof Counts): number =>
  all.reduce((total, one) => total + one[count], 0);

function startGenerator(target: Target, flags: Readonly<Record<string, string | number>>) {
  const child = spawn(
    buildClient('fleet/main.go', 'fleet/clients.go', 'fleet/load.go', 'fleet/http.go'),
    Object.entries(flags).map(([name, value]) => `-${name}=${value}`),
    { env: credentialsOf(target), stdio: ['pipe', 'pipe', 'inherit'] },
  );
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const read = async (): Promise<string> => {
    const line = await lines.next();
    if (line.done === true) throw new Error('the Go client failed');
    return line.value;
  };
  return {
    begin(command: Command): Promise<string> {
      child.stdin.write(`${command}\n`);
      return read();
    },
    async result(command: Command): Promise<Counts> {
      const result = JSON.parse(await read()) as Counts & { readonly firstError: string };
      const { errors, firstError } = result;
      if (errors > 0)
        process.stderr.write(`${command}: ${errors} calls failed, first with ${firstError}\n`);
      return result;
    },
    stop: (): void => void child.kill(),
  };
}

export function startFleet(target: Target, options: FleetOptions): Fleet {
  const { processes, serviceSize, ttlSeconds = 30, endpoints = target.addresses } = options;
  const shards = Math.ceil(processes / PROCESSES_PER_GENERATOR);
  const generators = Array.from({ length: shards }, (_, shard) =>
    startGenerator(target, {
      system: target.name === 'etcd' ? 'etcd' : 'rollcall',
      endpoints: endpoints.join(),
      http: options.httpUrl ?? '',
      'in-flight': options.inFlight ?? 0,
      'service-size': serviceSize,
      ttl: `${ttlSeconds}s`,
      processes,
      shards,
      shard,
      ...options.dialing,
    }),
  );
  const history: Counts[] = [];
  return {
    async run(command) {
      const beganMs = performance.now();
      // The first generator makes the changes, which the others must already expect.
      for (const generator of generators.toReversed()) await generator.begin(command);
      const all = await Promise.all(generators.map((generator) => generator.result(command)));
      history.push(...all);
      return {
        ms: performance.now() - beganMs,
        served: sum(all, 'served'),
        unfinished: sum(all, 'unfinished'),
        errors: sum(all, 'errors'),
        expired: sum(all, 'expired'),
      };
    },
    total: (count) => sum(history, count),
    [Symbol.dispose]() {
      for (const generator of generators) generator.stop();
    },
  };
}
