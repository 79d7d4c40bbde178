// The lines that the SDK passes to the application's logger.
import { expect, test } from 'vitest';
import { createEventEmitter } from '../../../src/client/core/events.ts';

test('a log line has no control characters', () => {
  const lines: string[] = [];
  const log = (line: string): void => void lines.push(line);
  createEventEmitter({ info: log, warn: log })({
    kind: 'deregistration-failed',
    id: 'a',
    reason: 'b\u009b\nc',
  });
  expect(lines).toEqual([expect.stringContaining('b\ufffd\ufffdc')]);
});
