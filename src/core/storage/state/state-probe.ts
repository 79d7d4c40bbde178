// Reads a LevelDB directory in a child process before the node opens it. LevelDB is built with
// assertions enabled, so corrupt files can abort or crash the process, and the node must survive
// that.
import { type ChildProcess, spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import type { Readable } from 'node:stream';

/**
 * The child prints this just before it opens the directory. A crash before that point is not the
 * directory's fault.
 */
const READING = 'reading';
/** The child's exit code when LevelDB is in an infinite loop. */
const HANG_EXIT_CODE = 3;
/**
 * CPU time that the child may use without reading a new row before it counts as hung. A slow disk
 * uses no CPU time, so it never triggers this.
 */
const HANG_CPU_MS = 60_000;

// The child's script. It reads only keys: LevelDB still reads the same blocks, with nothing to
// decode. The child exits when its parent's death closes stdin, so it does not keep holding
// LevelDB's lock.
const script = `
const [, library, directory] = process.argv;
process.stdin.on('end', () => process.exit(2)).on('error', () => process.exit(2)).resume();
const { ClassicLevel } = require(library);
let usedUs = process.cpuUsage().user;
setInterval(() => {
  if (process.cpuUsage().user - usedUs > ${HANG_CPU_MS} * 1000) process.exit(${HANG_EXIT_CODE});
}, 1000).unref();
const read = async () => {
  const level = new ClassicLevel(directory, { valueEncoding: 'view' });
  await level.open();
  const iterator = level.iterator({ highWaterMarkBytes: 1048576, values: false });
  while ((await iterator.nextv(4096)).length > 0) usedUs = process.cpuUsage().user;
  await iterator.close();
  await level.close();
};
require('node:fs').writeSync(1, '${READING}');
read().then(() => process.exit(0), () => process.exit(1));
`;

/**
 * Signals that corrupt files can cause. Any other signal is external: from an operator, a terminal,
 * a supervisor or the OOM killer.
 */
const CRASH_SIGNALS: ReadonlySet<string> = new Set([
  'SIGABRT',
  'SIGSEGV',
  'SIGBUS',
  'SIGILL',
  'SIGFPE',
  'SIGTRAP',
]);
/** Output of an out-of-memory abort, which also says nothing about the directory. */
const NO_MEMORY = /bad_alloc|out of memory|cannot allocate memory/i;

/** The probe is inconclusive after the child has been killed externally this many times. */
const MAX_ATTEMPTS = 3;
const maxOutputBytes = 1024;

export interface ProbeOptions {
  /** Defaults to the current executable. */
  readonly program?: string;
  /** The LevelDB module to load. Defaults to classic-level. */
  readonly library?: string;
}

type ProbeResult =
  | { readonly kind: 'survived' }
  | { readonly kind: 'crashed'; readonly reason: string }
  /** Inconclusive: the child ended for an unrelated reason. */
  | { readonly kind: 'aborted' };

/**
 * Describes the crash if reading `directory` crashes the child. Returns undefined if the child
 * survives, even with a LevelDB error, which the caller will get too. Also returns undefined if the
 * probe is inconclusive, because no child could start or each was killed externally.
 */
export async function detectCrash(
  directory: string,
  options: ProbeOptions = {},
): Promise<string | undefined> {
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
    const result = await probe(directory, options);
    if (result.kind === 'crashed') return result.reason;
    if (result.kind === 'survived') return undefined;
  }
  return undefined;
}

async function probe(directory: string, options: ProbeOptions): Promise<ProbeResult> {
  const { program = process.execPath } = options;
  const library = options.library ?? createRequire(import.meta.url).resolve('classic-level');
  let child: ChildProcess;
  try {
    // Use a separate process group, so that terminal signals do not reach the child.
    child = spawn(program, ['-e', script, library, directory], { detached: true });
  } catch {
    return { kind: 'aborted' };
  }
  return new Promise((resolve) => {
    // Registered first, because a process that failed to start may have no streams.
    child.on('error', () => resolve({ kind: 'aborted' }));
    child.stdin?.on('error', () => undefined);
    const stdout = captureOutput(child.stdout);
    const stderr = captureOutput(child.stderr);
    child.on('close', (code, signal) => {
      resolve(classifyExit({ code, signal, started: stdout() === READING, stderr: stderr() }));
    });
  });
}

/** Collects the beginning of a stream's output. */
function captureOutput(stream: Readable | null | undefined): () => string {
  let text = '';
  stream?.setEncoding('utf8').on('data', (more: string) => {
    text = (text + more).slice(0, maxOutputBytes);
  });
  return () => text.trim();
}

function classifyExit({
  code,
  signal,
  started,
  stderr,
}: {
  readonly code: number | null;
  readonly signal: string | null;
  readonly started: boolean;
  readonly stderr: string;
}): ProbeResult {
  if (signal === null) {
    if (code !== HANG_EXIT_CODE) return { kind: 'survived' };
    return { kind: 'crashed', reason: 'LevelDB hangs while reading it' };
  }
  if (!started || !CRASH_SIGNALS.has(signal) || NO_MEMORY.test(stderr)) return { kind: 'aborted' };
  return { kind: 'crashed', reason: `LevelDB crashed with ${signal}: ${stderr}` };
}
