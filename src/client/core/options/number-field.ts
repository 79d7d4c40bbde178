// Validates integer options, which may be strings from environment variables.
import { MAX_WEIGHT } from '../../../shared/model/instance/defaults.ts';
import { ZERO_WEIGHT_PROBLEM } from '../../../shared/model/routing/zero-weight.ts';

/** Throws a TypeError that names the field and the valid range. */
export function parseInteger(field: string, given: unknown, min: number, max: number): number {
  const number = typeof given === 'string' && given.trim() !== '' ? Number(given) : given;
  if (Number.isInteger(number) && Number(number) >= min && Number(number) <= max) {
    return Number(number);
  }
  const text = typeof given === 'number' ? String(given) : (JSON.stringify(given) ?? 'undefined');
  throw new TypeError(`${field}: ${text} is not an integer from ${min} to ${max}`);
}

export const parsePort = (field: string, given: unknown): number =>
  parseInteger(field, given, 1, 65_535);

export function parseWeight(given: unknown): number {
  if (given === 0 || given === '0') throw new TypeError(`weight: ${ZERO_WEIGHT_PROBLEM}`);
  return parseInteger('weight', given, 1, MAX_WEIGHT);
}
