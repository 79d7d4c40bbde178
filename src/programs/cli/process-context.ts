// The CliContext of the real process: environment, standard streams, signals and randomness.
import { randomBytes } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { createReadStream, fstatSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { maskTokens } from '../../shared/model/access/token-text.ts';
import { readTextFile } from '../../shared/input/text-file.ts';
import { cleanPath } from '../../shared/text/unquote.ts';
import type { CliContext } from './context.ts';
import { launchCommand } from './launch-command.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { processHost } from './run/process-host.ts';
import { onOutputClosed } from './output/closed-pipe.ts';
import { ProgressLine } from './output/progress.ts';
import { systemRuntime } from '../server/system-clock.ts';
import { openScreen } from './top/screen.ts';

const SIGNAL_NUMBERS = { SIGINT: 2, SIGTERM: 15 } as const;
/** npm forwards signals, so one Ctrl-C arrives twice. Repeats within this window are ignored. */
const REPEAT_WINDOW_MS = 500;
const NO_TERMINAL = { write: () => undefined };

export function processContext(): CliContext {
  let interruption: AbortSignal | undefined;
  let ignoresClosedOutput = false;
  // A closed pipe, as in `rollcall services | head -1`, is not a failure.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (!ignoresClosedOutput) process.exit(error.code === 'EPIPE' ? EXIT.done : EXIT.failed);
  });
  // Errors on stderr cannot be reported anywhere.
  process.stderr.on('error', () => undefined);
  const progress = new ProgressLine(process.env['TERM'] === 'dumb' ? NO_TERMINAL : process.stderr);
  const writeLine = (stream: NodeJS.WriteStream, text: string): void => {
    progress.erase();
    stream.write(`${text}\n`);
  };
  return {
    environment: process.env,
    platform: process.platform,
    runtime: systemRuntime,
    isTerminal: process.stdout.isTTY,
    command: launchCommand(process.argv[1] ?? 'rollcall', process.env['PATH']),
    host: processHost,
    openScreen,
    print: (text) => writeLine(process.stdout, text),
    writeBytes,
    streamBytes: (path) => (path === '-' ? process.stdin : createReadStream(path)),
    warn: (text) => writeLine(process.stderr, maskTokens(text)),
    progress: (label) => progress.start(label),
    readText: (path) => readTextFile(path === '-' ? 0 : cleanPath(path)),
    prompt,
    lookupHost: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
    randomHex: (bytes) => randomBytes(bytes).toString('hex'),
    outputClosed: onOutputClosed,
    ignoreClosedOutput: () => {
      ignoresClosedOutput = true;
    },
    onHangup: (listener) => void process.on('SIGHUP', listener),
    interruption() {
      interruption ??= listenForSignals();
      return interruption;
    },
  };
}

async function writeBytes(bytes: Uint8Array): Promise<void> {
  // On a file, process.stdout ignores a short write, so a full disk could go unnoticed.
  if (fstatSync(1).isFile()) return writeFileSync(1, bytes);
  return new Promise((resolve, reject) => {
    process.stdout.write(bytes, (error) => (error ? reject(error) : resolve()));
  });
}

async function prompt(question: string): Promise<string> {
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  try {
    return await new Promise<string>((resolve) => {
      lines.once('close', () => resolve(''));
      lines.question(question, resolve);
    });
  } finally {
    lines.close();
  }
}

function listenForSignals(): AbortSignal {
  const controller = new AbortController();
  let firstAt: number | undefined;
  for (const [signal, number] of Object.entries(SIGNAL_NUMBERS)) {
    process.on(signal, () => {
      const now = performance.now();
      if (firstAt === undefined) {
        firstAt = now;
        controller.abort();
      } else if (now - firstAt > REPEAT_WINDOW_MS) {
        process.exit(128 + number);
      }
    });
  }
  return controller.signal;
}
