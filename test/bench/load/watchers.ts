// Watch load: makes changes at a fixed rate and times their delivery to watchers spread over
// several connections and all nodes.
import { defined } from '../../../src/shared/lib/assert.ts';
import type { Target } from '../targets/target.ts';
import { connectToAll, type MessageStream } from './grpc-connection.ts';
import { type PacedResult, pacedLoop } from './paced-loop.ts';
import { cpuSeconds } from './process-cpu.ts';

const minConnections = 9;
/** A node accepts 64 by default. */
const watchersPerConnection = 50;
const openBatchSize = 500;
const timeoutMs = 5000;

export const connectionsFor = (watchers: number): number =>
  Math.max(minConnections, Math.ceil(watchers / watchersPerConnection));

/**
 * Opens one watcher per listed service. Resolves once all are established, with a way to close
 * them.
 */
async function watchAll(
  target: Target,
  services: readonly string[],
  onChange: (id: string) => void = () => undefined,
): Promise<() => void> {
  const count = connectionsFor(services.length);
  const connections = connectToAll(target.addresses, count);
  const open = (service: string, n: number): Promise<MessageStream> =>
    target.watch(defined(connections[n % count], 'a connection'), service, onChange);
  const streams: MessageStream[] = [];
  while (streams.length < services.length) {
    const from = streams.length;
    const next = services.slice(from, from + openBatchSize);
    streams.push(...(await Promise.all(next.map((service, n) => open(service, from + n)))));
  }
  return () => {
    for (const stream of streams) stream.close();
    for (const connection of connections) connection.close();
  };
}

interface PendingChange {
  missing: number;
  readonly done: () => void;
}

/** Resolves once all watchers have received the change to this instance. Rejects after 5 s. */
async function awaitDelivery(
  pending: Map<string, PendingChange>,
  watchers: number,
  id: string,
  change: () => Promise<void>,
): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const all = new Promise<void>((done, reject) => {
    pending.set(id, { missing: watchers, done });
    if (watchers === 0) done();
    timer = setTimeout(reject, timeoutMs, new Error(`a watcher did not receive ${id}`));
  });
  try {
    await Promise.all([all, change()]);
  } finally {
    clearTimeout(timer);
    pending.delete(id);
  }
}

export interface Changes {
  readonly service: string;
  readonly watchers: number;
  /** The nodes that serve the watchers. Default: all. */
  readonly watchAt?: readonly string[];
  readonly perSecond: number;
  readonly seconds: number;
  /** The n-th change: a new instance, or a new version of an existing one. */
  readonly change: (n: number) => { readonly id: string; readonly version?: string };
  /** Called when the n-th change has been acknowledged, and every watcher has it. */
  readonly onDelivered?: (n: number) => void;
}

export interface FanOut extends PacedResult {
  /** Server CPU for each change. */
  readonly cpuMs: number;
  /** The same for each of the target's processes. */
  readonly cpuMsByProcess: readonly number[];
}

/**
 * Measures the latency from the start of each registration until the last watcher has it. The nodes
 * receive the registrations in turn. A change not delivered within 5 s counts as an error.
 */
export async function publishChanges(
  target: Target,
  {
    service,
    watchers,
    watchAt = target.addresses,
    perSecond,
    seconds,
    change,
    onDelivered,
  }: Changes,
): Promise<FanOut> {
  const pending = new Map<string, PendingChange>();
  const writers = connectToAll(target.addresses, target.addresses.length);
  const services = Array.from({ length: watchers }, () => service);
  const close = await watchAll({ ...target, addresses: watchAt }, services, (id) => {
    const one = pending.get(id);
    if (one !== undefined && --one.missing === 0) one.done();
  });
  const pids = target.pids();
  const cpuBefore = pids.map((pid) => cpuSeconds([pid]));
  const result = await pacedLoop(1000 / perSecond, seconds, (n) => {
    const { id, version } = change(n);
    const writer = defined(writers[n % writers.length], 'a connection');
    return awaitDelivery(pending, watchers, id, () =>
      target.register(writer, service, id, version),
    ).then(() => onDelivered?.(n));
  });
  const cpuMsByProcess = pids.map(
    (pid, at) => ((cpuSeconds([pid]) - (cpuBefore[at] ?? 0)) / result.calls) * 1000,
  );
  close();
  for (const writer of writers) writer.close();
  return { ...result, cpuMsByProcess, cpuMs: cpuMsByProcess.reduce((sum, ms) => sum + ms, 0) };
}
