// Generates the tables of the settings and of the limits from their schema.
import { fields } from '../../../src/shared/config/fields.ts';
import { limitNames, limitSpecs } from '../../../src/shared/config/limits.ts';
import { snakeCase } from '../../../src/shared/config/schema.ts';
import { code, table } from './markdown.ts';

export function limitsReference(): string {
  const rows = limitNames.map((name) => {
    const { default: preset, min, max, help } = limitSpecs[name];
    return [code(snakeCase(name)), `${preset}`, `${min} to ${max}`, help];
  });
  return table(['limit', 'default', 'range', 'description'], rows);
}

export function settingsReference(): string {
  const rows = fields
    .filter(({ key }) => !key.startsWith('limits.'))
    .map(({ flag, defaultText, notes: { unit, range, help } }) => [
      code(flag),
      defaultText === undefined || defaultText === '' ? '' : code(defaultText),
      ['word', 'flag', 'text'].includes(unit) ? range : `${unit} (${range})`,
      help,
    ]);
  return table(['flag', 'default', 'values', 'description'], rows);
}
