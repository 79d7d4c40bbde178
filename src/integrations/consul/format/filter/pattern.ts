// The regular expressions of `matches`. RE2 matches in time proportional to the size of the pattern
// times the length of the text. Neither compiling nor matching can be suspended, so both are bounded.
import { messageOf } from '../../../../shared/lib/errors.ts';
import type { Slicer } from '../../../../shared/scheduling/time-slicing.ts';
import { FilterError } from './syntax.ts';

export const MAX_PATTERNS = 4;
/** The limit on a pattern's length, with each counted repetition written out. */
const MAX_PATTERN_SIZE = 256;
const MAX_UNICODE_CLASSES = 2;

export interface Pattern {
  /** The number of instructions, which is the most work that one character of text can cause. */
  readonly size: number;
  test(text: string): boolean;
}

/** Throws FilterError. */
export async function compilePattern(source: string, slicer?: Slicer): Promise<Pattern> {
  checkCompileCost(source);
  const { RE2JS } = await import('re2js');
  try {
    const compile = () => RE2JS.compile(source);
    const compiled = slicer === undefined ? compile() : await slicer.call(compile);
    return { size: compiled.programSize(), test: (text) => compiled.matcher(text).find() };
  } catch (cause) {
    throw new FilterError(`matches: ${messageOf(cause)}`, { cause });
  }
}

function checkCompileCost(source: string): void {
  if (source.length > MAX_PATTERN_SIZE || expandedSize(source) > MAX_PATTERN_SIZE) {
    throw new FilterError(
      `matches: the pattern is too large, limit ${MAX_PATTERN_SIZE} characters with repetitions expanded`,
    );
  }
  if (source.split(/\\p/i).length - 1 > MAX_UNICODE_CLASSES) {
    throw new FilterError(`matches: too many Unicode classes, limit ${MAX_UNICODE_CLASSES}`);
  }
  // Case folding visits every code point of a range.
  if (/\(\?[msU]*i/.test(source) && /-(?:\\x\{|\\?[\u0800-\uffff])/.test(source)) {
    throw new FilterError('matches: (?i) cannot be combined with a range beyond U+07FF');
  }
}

/** Literal text, an escape, a character class, a counted repetition, or one character. */
const PIECE =
  /\\Q.*?(?:\\E|$)|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\[]|\[(?!:\^?\w+:\]))*\]|\{(\d+)(?:,(\d*))?\}|./gs;

function expandedSize(source: string): number {
  const groupStarts: number[] = [];
  let size = 0;
  /** The size of the operand that a repetition would apply to. */
  let last = 0;
  for (const [piece, min, max] of source.matchAll(PIECE)) {
    if (min !== undefined) {
      const count = Math.max(1, Number(min), Number(max ?? 0));
      size += last * (count - 1);
      last *= count;
    } else if (piece === '(') groupStarts.push(size);
    else if (piece === ')') last = Math.max(last, size - (groupStarts.pop() ?? 0));
    else {
      last = piece.startsWith('\\Q') ? piece.length : 1;
      size += last;
    }
    if (size > MAX_PATTERN_SIZE) break;
  }
  return size;
}
