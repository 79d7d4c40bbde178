// Detects that the reader of stdout has closed the pipe. A write would fail with EPIPE, but
// `rollcall watch | grep -m1 x` may have nothing to write after the match. Node has no poll(2) for
// file descriptors, so this calls WASI's poll_oneoff through a minimal module:
//   (module
//     (import "wasi_snapshot_preview1" "poll_oneoff" (func (param i32 i32 i32 i32) (result i32)))
//     (memory (export "memory") 1) (export "poll" (func 0)))
const WASM_BASE64 =
  'AGFzbQEAAAABCQFgBH9/f38BfwImARZ3YXNpX3NuYXBzaG90X3ByZXZpZXcxC3BvbGxfb25lb2ZmAAAFAwEAAQcRAgZtZW1vcnkCAARwb2xsAAA=';

const STDOUT = 1;
const POLL_INTERVAL_MS = 250;

/** The subset of WebAssembly used here. Its types ship only with the browser typings. */
declare const WebAssembly: {
  instantiate(bytes: Uint8Array, imports: object): Promise<{ readonly instance: Poller }>;
};

interface Poller {
  readonly exports: {
    readonly memory: { readonly buffer: ArrayBuffer };
    poll(subscriptions: number, events: number, count: number, eventCount: number): number;
  };
}

/**
 * Aborted when stdout is a pipe and its reader has closed it. If polling is unavailable, only the
 * next write detects that.
 */
export function onOutputClosed(): AbortSignal {
  const controller = new AbortController();
  void openPoller().then(
    (poller) => {
      const timer = setInterval(() => {
        const state = pollStdout(poller);
        if (state === 'open') return;
        clearInterval(timer);
        if (state === 'closed') controller.abort();
      }, POLL_INTERVAL_MS);
      timer.unref();
    },
    () => undefined,
  );
  return controller.signal;
}

async function openPoller(): Promise<Poller> {
  // Suppress the experimental warning for WASI, which users cannot act on.
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = () => undefined;
  try {
    const { WASI } = await import('node:wasi');
    const wasi = new WASI({ version: 'preview1' });
    const imports = { wasi_snapshot_preview1: wasi.wasiImport };
    const { instance } = await WebAssembly.instantiate(Buffer.from(WASM_BASE64, 'base64'), imports);
    wasi.initialize(instance);
    return instance;
  } finally {
    process.emitWarning = emitWarning;
  }
}

// Memory offsets: two 48-byte subscriptions, two 32-byte events and the event count.
const TIMER_OFFSET = 48;
const EVENTS = 128;
const EVENT_COUNT = 256;
const FD_READ = 1;
const HUNG_UP = 1;

/** Returns `other` if stdout is not a pipe or cannot be polled. Blocks for 1 ms. */
function pollStdout({ exports }: Poller): 'open' | 'closed' | 'other' {
  const memory = new DataView(exports.memory.buffer);
  memory.setUint8(8, FD_READ);
  memory.setUint32(16, STDOUT, true);
  // The second subscription is a timeout on the monotonic clock.
  memory.setUint32(TIMER_OFFSET + 16, 1, true);
  memory.setBigUint64(TIMER_OFFSET + 24, 1_000_000n, true);
  if (exports.poll(0, EVENTS, 2, EVENT_COUNT) !== 0) return 'other';
  for (let at = EVENTS; at < EVENTS + 32 * memory.getUint32(EVENT_COUNT, true); at += 32) {
    const error = memory.getUint16(at + 8, true);
    const flags = memory.getUint16(at + 24, true);
    if (memory.getUint8(at + 10) === FD_READ && (error !== 0 || (flags & HUNG_UP) !== 0)) {
      return 'closed';
    }
  }
  return 'open';
}
