// The process logger: JSON and pretty formats, and flushing on exit.
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  componentLogger,
  createLogger,
  type ProcessLogger,
} from '../../../../src/shared/telemetry/logger.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { pollUntil } from '../../../support/poll.ts';

let descriptor = -1;
const directory = tempDirForEach('log');
beforeEach(() => {
  descriptor = openSync(join(directory, 'log'), 'a');
});
afterEach(() => closeSync(descriptor));

const read = (): string => readFileSync(join(directory, 'log'), 'utf8');

/** Returns the single line that `use` logs. */
async function logged(
  use: (logger: ProcessLogger) => void,
  format: 'json' | 'pretty',
): Promise<string> {
  const logger = await createLogger({ level: 'info', format, descriptor });
  use(logger);
  logger.flush();
  const complete = (): boolean => read().endsWith('\n');
  await pollUntil(complete, { what: 'a line in the log' });
  return read();
}

describe('a log', () => {
  test('in JSON format promptly writes one object per line with component, event and fields', async () => {
    const text = await logged(({ log }) => {
      componentLogger(log, 'storage').warn({ event: 'state_discarded', reason: 'hash' });
      log.debug('not at this level');
    }, 'json');
    const line = JSON.parse(text) as Readonly<Record<string, unknown>>;
    expect(line).toMatchObject({
      level: 40,
      component: 'storage',
      event: 'state_discarded',
      reason: 'hash',
    });
    expect(line['time']).toMatch(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/);
    expect(text.endsWith('\n')).toBe(true);
  });

  test('in pretty format writes one line with component, event and fields', async () => {
    const text = await logged(({ log }) => {
      componentLogger(log, 'node').info({ event: 'ready', node_id: 'n1' });
    }, 'pretty');
    expect(text.trimEnd().split('\n')).toHaveLength(1);
    const plain = stripVTControlCharacters(text);
    expect(plain).toMatch(/^\[[\d:.]+\] INFO: node: ready .*"node_id":"n1"/);
  });

  test.for(['json', 'pretty'] as const)('in %s format escapes user text', async (format) => {
    const user = 'a\u009b\u001b[2J\u202e\u2028\u007f\r\b\\\nforged';
    const text = await logged(({ log }) => {
      log.warn({ event: 'xds_nack', reason: user, [user]: [user], err: new Error(user) }, user);
    }, format);
    // oxlint-disable-next-line no-control-regex -- the colours of the pretty format
    const plain = text.replaceAll(/\u001b\[\d+m/g, '');
    expect(plain).not.toMatch(/(?!\n)[\p{Cc}\u202e\u2028]|^\s*forged/mu);
    expect(plain).toContain(String.raw`a\u009b\u001b[2J`);
    if (format === 'json') expect(JSON.parse(text)).toMatchObject({ reason: user });
  });

  test('applies source maps only to the stacks that it writes', async () => {
    const before = process.sourceMapsEnabled;
    process.setSourceMapsEnabled(true);
    try {
      const error = new Error('broken');
      Object.defineProperty(error, 'stack', { get: () => `mapped: ${process.sourceMapsEnabled}` });
      const text = await logged(({ log }) => {
        expect(process.sourceMapsEnabled).toBe(false);
        componentLogger(log, 'node').error({ event: 'call_failed', err: error });
        expect(process.sourceMapsEnabled).toBe(false);
      }, 'json');
      expect(JSON.parse(text)).toMatchObject({ err: { message: 'broken', stack: 'mapped: true' } });
    } finally {
      process.setSourceMapsEnabled(before);
    }
  });
});
