// Standard names for settings whose released names are unusual.

const ALIASES: ReadonlyMap<string, string> = new Map(
  [
    ['dedup_entries', 'max_remembered_answers'],
    ['dedup_window_ms', 'remember_answers_ms'],
  ].flatMap(([alias = '', released = '']) =>
    [
      (name: string): string => `limits.${name}`,
      (name: string): string => `--limit-${name.replaceAll('_', '-')}`,
      (name: string): string => `ROLLCALL_LIMIT_${name.toUpperCase()}`,
    ].map((spell) => [spell(alias), spell(released)] as const),
  ),
);

/** Resolves an alias of a key, a flag or a variable. Any other name is returned as it is. */
export const releasedName = (name: string): string => ALIASES.get(name) ?? name;
