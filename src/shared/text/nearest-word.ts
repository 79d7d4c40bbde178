// "Did you mean" suggestions for misspelled words and names.
import { distance } from 'fastest-levenshtein';
import { runSteps, type Steps } from '../scheduling/time-slicing.ts';

const MAX_EDITS = 2;
/** Maximum number of words compared. */
const MAX_SCANNED = 200_000;
const WORDS_PER_STEP = 512;

/**
 * Returns the closest known word within two edits, ignoring case. Returns undefined if there is
 * none, or if the edits would change half of the word or more.
 */
export const nearestWord = (word: string, known: Iterable<string>): string | undefined =>
  runSteps(nearestWordInSteps(word, known));

/** A time-sliced `nearestWord`, for a large set of known words. */
export function* nearestWordInSteps(
  word: string,
  known: Iterable<string>,
): Steps<string | undefined> {
  const wanted = word.toLowerCase();
  let nearest: string | undefined;
  let minEdits = Math.min(MAX_EDITS + 1, Math.ceil(word.length / 2));
  let scanned = 0;
  for (const candidate of known) {
    if (minEdits === 0 || ++scanned > MAX_SCANNED) break;
    // The set may change during the yield. Missing a word is harmless for a hint.
    if (scanned % WORDS_PER_STEP === 0) yield WORDS_PER_STEP;
    if (Math.abs(candidate.length - word.length) >= minEdits) continue;
    const edits = editDistance(wanted, candidate.toLowerCase());
    if (edits >= minEdits) continue;
    nearest = candidate;
    minEdits = edits;
  }
  return nearest;
}

/** Whether `word` is as close to `known` as `nearestWord` requires, if case matters. */
export function isTypoOf(word: string, known: string): boolean {
  const edits = editDistance(word, known);
  return edits <= MAX_EDITS && 2 * edits < word.length;
}

/** The Levenshtein distance, except that two swapped letters count as one edit. */
function editDistance(from: string, to: string): number {
  const edits = distance(from, to);
  return edits === 2 && sortedLetters(from) === sortedLetters(to) ? 1 : edits;
}

const sortedLetters = (word: string): string => word.split('').toSorted().join('');
