// Uniform and weighted random choice.
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { Random } from '../../../../src/shared/lib/random.ts';

export const pick = <T>(random: Random, choices: readonly T[]): T =>
  defined(choices[random.integer(0, choices.length)], 'there is something to choose from');

export function pickWeighted<T>(random: Random, choices: readonly (readonly [number, T])[]): T {
  let left = random.next() * choices.reduce((sum, [weight]) => sum + weight, 0);
  for (const [weight, choice] of choices) {
    left -= weight;
    if (left < 0) return choice;
  }
  return defined(choices.at(-1), 'there is something to choose from')[1];
}
