// The root logger of the process; each component gets a child logger. Events are short messages
// with searchable fields. raft/ and registry/ do not log.
import { type Logger, pino } from 'pino';
import { safeJson } from '../text/json-text.ts';
import { LogWriter } from './log-writer.ts';

export type { Logger } from 'pino';
type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal' | 'silent';

export interface LoggerOptions {
  readonly level: LogLevel;
  readonly format: 'json' | 'pretty';
  /** File descriptor to write to: 1 in production. */
  readonly descriptor: number;
}

export interface ProcessLogger {
  readonly log: Logger;
  /** Call before the process exits, so that no buffered lines are lost. Never throws. */
  readonly flush: () => void;
}

/** Buffer limit for a slow reader. Further lines are dropped. */
const MAX_BUFFERED_BYTES = 4 << 20;

const PRETTY = {
  colorize: true,
  singleLine: true,
  ignore: 'component,event',
  messageFormat: '{if component}{component}: {end}{if event}{event} {end}{msg}',
  translateTime: 'HH:MM:ss.l',
};

export async function createLogger({
  level,
  format,
  descriptor,
}: LoggerOptions): Promise<ProcessLogger> {
  const writer = new LogWriter({
    descriptor,
    maxBufferBytes: MAX_BUFFERED_BYTES,
    onDropped: (lines) => log.warn({ event: 'log_lines_dropped', lines }),
  });
  const output = format === 'pretty' ? await prettyPrint(writer) : writer;
  const stream = { write: (line: string) => output.write(safeJson(line)) };
  const timestamp = pino.stdTimeFunctions.isoTime;
  const log = pino({ level, base: null, timestamp, serializers: errorSerializer() }, stream);
  return { log, flush: () => writer.flush() };
}

/**
 * pino-pretty prints decoded JSON strings. Doubling the backslash keeps each control character
 * escaped, except the line breaks of a stack trace.
 */
const keepEscapes = (json: string): string =>
  json.replaceAll(/\\(?:(["\\]|n {4}at )|.)/g, (escape, isHarmless) =>
    isHarmless ? escape : `\\${escape}`,
  );

/** Imports pino-pretty lazily, because most nodes log JSON. */
async function prettyPrint(writer: LogWriter): Promise<Pick<LogWriter, 'write'>> {
  const { prettyFactory } = await import('pino-pretty');
  const pretty = prettyFactory(PRETTY);
  return { write: (line) => writer.write(pretty(keepEscapes(line))) };
}

/**
 * With --enable-source-maps, applies source maps only while an error is logged. Otherwise they
 * would apply to the stack that grpc-js captures for every failed call. The first source map lookup
 * takes tens of milliseconds, which would delay the election after a leader dies.
 */
function errorSerializer(): { readonly err?: (error: Error) => object } {
  if (!process.sourceMapsEnabled) return {};
  process.setSourceMapsEnabled(false);
  return {
    err(error) {
      process.setSourceMapsEnabled(true);
      const serialized = pino.stdSerializers.err(error);
      process.setSourceMapsEnabled(false);
      return serialized;
    },
  };
}

/** Returns a child logger that adds the component name to each line. */
export function componentLogger(log: Logger, component: string): Logger {
  return log.child({ component });
}
