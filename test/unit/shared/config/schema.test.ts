// The table of settings: its descriptions and derived names.
import { describe, expect, test } from 'vitest';
import { fields } from '../../../../src/shared/config/fields.ts';

describe('the schema', () => {
  test('gives every field a unit, a range, a description and unique names', () => {
    for (const { key, notes } of fields) {
      expect(notes.unit, key).not.toBe('');
      expect(notes.range, key).not.toBe('');
      expect(notes.help.length, key).toBeGreaterThan(10);
    }
    expect(new Set(fields.map((field) => field.flag)).size).toBe(fields.length);
    expect(new Set(fields.map((field) => field.variable)).size).toBe(fields.length);
  });

  test('derives matching flag, key and variable names', () => {
    const spelled = fields.map(({ key, flag, variable }) => [key, flag, variable]);
    expect(spelled).toContainEqual(['node_id', '--node-id', 'ROLLCALL_NODE_ID']);
    expect(spelled).toContainEqual([
      'limits.ttl_min_ms',
      '--limit-ttl-min-ms',
      'ROLLCALL_LIMIT_TTL_MIN_MS',
    ]);
  });
});
