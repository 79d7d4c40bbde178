// Preloaded into a server: records the time of each socket read and write and of each log write,
// and prints the records on SIGUSR2. It wraps Node's own functions, so the server is unchanged.
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Socket } from 'node:net';
import { isMainThread } from 'node:worker_threads';
import { MARKER, monotonicMs, type TraceEvent } from '../marker.ts';

const events: TraceEvent[] = [];
const clientPort = Number(/--listen-client[ =]\S+:(\d+)/.exec(process.argv.join(' '))?.[1]);
/** Longer than the messages of one change. */
const SEARCHED_BYTES = 2048;

function changeIn(data: unknown): number {
  if (!Buffer.isBuffer(data)) return -1;
  const at = data.subarray(0, SEARCHED_BYTES).indexOf(MARKER, 0, 'latin1');
  const from = at + MARKER.length;
  return at < 0 ? -1 : Number(data.toString('latin1', from, from + 5));
}

const record = (kind: TraceEvent['kind'], change: number): void =>
  void events.push({ kind, change, atMs: monotonicMs() });

/** Runs `before` ahead of each call of the method. It may replace arguments. */
function intercept<T extends object>(
  owner: T,
  name: keyof T,
  before: (self: T, args: unknown[]) => void,
): void {
  const original = owner[name] as (...args: unknown[]) => unknown;
  Reflect.set(owner, name, function (this: T, ...args: unknown[]) {
    before(this, args);
    return original.apply(this, args);
  });
}

if (isMainThread) {
  intercept(Socket.prototype, 'push', (_socket, [data]) => record('received', changeIn(data)));
  intercept(Socket.prototype, 'write', ({ localPort }, [data]) =>
    record(localPort === clientPort ? 'sentToClient' : 'sentToPeer', changeIn(data)),
  );
  intercept(fs, 'write', (_fs, args) => {
    const change = changeIn(args[1]);
    const done = args.at(-1) as (...results: unknown[]) => void;
    if (change < 0) return;
    record('diskStarted', change);
    args[args.length - 1] = (...results: unknown[]): void => {
      record('diskEnded', change);
      done(...results);
    };
  });
  syncBuiltinESMExports();
  process.on('SIGUSR2', () => {
    fs.writeSync(2, `${JSON.stringify({ event: 'trace', events: events.splice(0) })}\n`);
  });
}
