// The progress line of long commands.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ProgressLine } from '../../../../src/programs/cli/output/progress.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function setup(isTTY: boolean) {
  const written: string[] = [];
  const write = (text: string): number => written.push(text.replace('\r\u001b[K', '|'));
  return { written, line: new ProgressLine({ isTTY, columns: 30, write }) };
}

test('the innermost step appears after a second, fits the line, and is erased at the end', () => {
  const { written, line } = setup(true);
  {
    using _ = line.start('x'.repeat(40));
    {
      using inner = line.start('listing');
      inner.update('page 2');
      vi.advanceTimersByTime(1000);
    }
    vi.advanceTimersByTime(250);
  }
  vi.advanceTimersByTime(5000);
  expect(written).toEqual(['|listing: page 2 (1 s)', `|${'x'.repeat(29)}`, '|']);
});

test.for([
  { isTTY: true, durationMs: 999 },
  { isTTY: false, durationMs: 5000 },
])('a step of $durationMs ms writes nothing if isTTY is $isTTY', ({ isTTY, durationMs }) => {
  const { written, line } = setup(isTTY);
  {
    using _ = line.start('listing');
    vi.advanceTimersByTime(durationMs);
  }
  expect(written).toEqual([]);
});
