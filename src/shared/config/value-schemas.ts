// Schemas of the values that settings take: numbers, names, addresses and switches.
import { LABEL } from '../model/values/label.ts';
import { z } from 'zod';
import type { parseDuration } from '../model/values/duration.ts';
import { invalidCharacter } from '../model/values/invalid-character.ts';
import { parseWholeNumber } from '../model/values/whole-number.ts';
import { isWildcard } from '../net/address/address.ts';
import { addressProblem, parseAddress } from './address.ts';

export const path = () => z.string({ error: 'must be a path' }).min(1, { error: 'must be a path' });

const LABEL_CHARACTERS = /[a-z0-9-]/;
export const OFF = 'off';

export const noDuration = (): undefined => undefined;

/** User input arrives as strings; only defaults are numbers. */
export function integer(min: number, max: number, parseTime: typeof parseDuration = noDuration) {
  const range = `must be a whole number, ${min} to ${max}`;
  return z
    .union([z.number(), z.string()], { error: range })
    .transform((value) => parseWholeNumber(`${value}`) ?? parseTime(`${value}`) ?? Number.NaN)
    .refine((value) => value >= min && value <= max, { error: range });
}

export function label() {
  const rule =
    'must be a DNS label: 1 to 63 characters of a-z, 0-9 and -, with no leading or trailing -';
  return z.string({ error: rule }).regex(LABEL, {
    error: ({ input }) => {
      const invalid = invalidCharacter(String(input), LABEL_CHARACTERS);
      return invalid === undefined ? rule : `has ${invalid}; it ${rule}`;
    },
  });
}

export function address(lowestPort: 0 | 1) {
  return z
    .string({ error: 'must be host:port' })
    .refine((text) => (parseAddress(text)?.port ?? -1) >= lowestPort, {
      error: ({ input }) =>
        parseAddress(String(input)) === undefined
          ? addressProblem(String(input))
          : 'must not use port 0',
    });
}

/** The address of an optional listener. */
export const addressOrOff = () =>
  z
    .string({ error: 'must be off or host:port' })
    .transform((text) => (text.toLowerCase() === OFF ? OFF : text))
    .refine((text) => text === OFF || parseAddress(text) !== undefined, {
      error: ({ input }) => `must be off or host:port: ${addressProblem(String(input))}`,
    });

export const advertisedAddr = () =>
  address(1).refine((text) => !isWildcard(parseAddress(text)?.host ?? ''), {
    error: 'must be an address that other hosts can connect to',
  });

/** A boolean. On the command line, the flag without a value means true. */
export function flag() {
  const error = 'must be true or false';
  return z
    .union([z.boolean(), z.string()], { error })
    .transform((value) => String(value).toLowerCase())
    .refine((word) => word === 'true' || word === 'false', { error })
    .transform((word) => word === 'true');
}

export function onOrOff() {
  const error = 'must be on or off';
  return z
    .union([z.boolean(), z.string()], { error })
    .transform((value) => String(value).toLowerCase())
    .refine((word) => ['on', 'off', 'true', 'false'].includes(word), { error })
    .transform((word) => word === 'on' || word === 'true');
}
