// Reads a `console` block of a page, and compares a command's output with what the block shows.
import assert from 'node:assert/strict';
import { codeBlock } from '../../interop/clients/code-block.ts';

export const README = '../README.md';
export const TOURS = 'start.md';

export interface Step {
  readonly command: string;
  readonly output: string;
}

/** The steps of the first block that contains `text`. */
export const stepsOf = (page: string, text: string): readonly Step[] =>
  codeBlock(page, text)
    .split(/^\$ /m)
    .slice(1)
    .map((step) => {
      const [command = '', ...output] = step.split('\n');
      return { command, output: output.join('\n') };
    });

/** For output that differs between runs: numbers and roles may vary, and `…` is any text. */
export function assertResembles(actual: string, { output }: Step): void {
  const pattern = output
    .trim()
    .replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)
    .replaceAll(/\d+/g, String.raw`\d+`)
    .replaceAll(/\b(?:leader|follower)\b/g, '(?:leader|follower)')
    .replaceAll(/\s*…\s*/g, '[^]*?')
    .replaceAll(/\s+/g, String.raw`\s+`);
  assert.match(actual, new RegExp(pattern));
}
