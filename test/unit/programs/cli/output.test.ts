// Text and JSON output formatting.
import { describe, expect, test } from 'vitest';
import { describeMessage } from '../../../../src/programs/cli/commands/watch.ts';
import { toApiJson, jsonLine } from '../../../../src/programs/cli/output/json-output.ts';
import { formatTable } from '../../../../src/programs/cli/output/table.ts';
import { printable } from '../../../../src/shared/text/printable.ts';
import { instanceMessage } from '../../../support/instance-message.ts';

const instance = instanceMessage({
  metadata: { status: 'KEPT', kind: 'KEPT' },
  tags: ['a'],
  generation: '9007199254740993',
});

describe('JSON', () => {
  test('has lower-case enums, 64-bit integers as strings, and client text unchanged', () => {
    expect(toApiJson({ revision: '2', instance })).toEqual({
      revision: '2',
      instance: { ...instance, status: 'healthy', lifecycle: 'serving' },
    });
  });

  test('lower-cases change kinds and failure reasons, but not free-text reasons', () => {
    const change = { kind: 'PUT', instance: null, reason: 'MOVED by HAND', actor: '' };
    const failure = { instance_id: 'x', reason: 'FENCED' };
    expect(toApiJson({ changes: [change], failures: [failure] })).toEqual({
      changes: [{ ...change, kind: 'put' }],
      failures: [{ ...failure, reason: 'fenced' }],
    });
  });

  test('escapes terminal control characters that JSON allows', () => {
    const id = 'a\u009b31m\u202eb\u007f';
    const line = jsonLine({ instance_id: id });
    expect(line).toBe(String.raw`{"instance_id":"a\u009b31m\u202eb\u007f"}`);
    expect(JSON.parse(line)).toEqual({ instance_id: id });
  });

  test('lower-cases node roles', () => {
    expect(toApiJson({ nodes: [{ role: 'LEADER', node_id: 'N' }] })).toEqual({
      nodes: [{ role: 'leader', node_id: 'N' }],
    });
  });
});

describe('a table', () => {
  test('is plain columns without trailing spaces', () => {
    const text = formatTable(
      ['id', 'port'],
      [
        ['payment-1', 8080],
        ['b', ''],
      ],
    );
    expect(text).toBe('ID         PORT\npayment-1  8080\nb');
  });

  test('without rows shows only its headings', () => {
    expect(formatTable(['id', 'port'], [])).toBe('ID  PORT');
  });

  test('aligns double-width and zero-width characters', () => {
    const text = formatTable(
      ['id', 'x'],
      [
        ['支払い', 1],
        ['é', 2],
        ['👩‍👩‍👧', 3],
        ['abcdef', 4],
      ],
    );
    expect(text).toBe('ID      X\n支払い  1\né       2\n👩‍👩‍👧      3\nabcdef  4');
  });

  test('accepts short rows', () => {
    expect(formatTable(['a', 'b'], [['1'], ['2', 'x']])).toBe('A  B\n1\n2  x');
  });

  test('replaces bidirectional overrides and line separators', () => {
    expect(printable('a\u202eb\u2066c\u2028d')).toBe('a\u{fffd}b\u{fffd}c\u{fffd}d');
    expect(printable('עברית 支払い 👩‍👩‍👧')).toBe('עברית 支払い 👩‍👩‍👧');
  });

  test('replaces control characters from clients', () => {
    expect(printable('a\u001b[2Jb\u0007\n')).toBe('a\u{fffd}[2Jb\u{fffd}\u{fffd}');
    expect(formatTable(['id'], [['x\u001b[31m']])).not.toContain('\u001b');
  });
});

describe('a watch message', () => {
  const message = {
    revision: '7',
    resume_token: 't',
    reset: false,
    more: false,
    changes: [],
    age_ms: 250,
    call_policies: [],
    unreadable_services: [],
    exempt_services: [],
    membership_index: '1',
  };

  test('that only marks progress prints nothing', () => {
    expect(describeMessage(message)).toEqual([]);
  });

  test('with a full state is labelled as such', () => {
    const put = { kind: 'PUT' as const, instance, reason: '', actor: '' };
    expect(describeMessage({ ...message, reset: true, changes: [put] })).toEqual([
      '7  state (1 instance)',
      '7  put     payment/p1  10.0.0.1:8080  healthy',
    ]);
  });

  test('shows the reason for a removal, and omits empty fields', () => {
    const remove = { kind: 'REMOVE' as const, instance, reason: 'ttl_expired', actor: '' };
    expect(describeMessage({ ...message, changes: [remove] })).toEqual([
      '7  remove  payment/p1  (ttl_expired)',
    ]);
  });

  test('names a crash once', () => {
    const crashed = { ...instance, status: 'UNHEALTHY', condition: 'crashed' } as const;
    const put = { kind: 'PUT' as const, instance: crashed, reason: 'crashed', actor: '' };
    expect(describeMessage({ ...message, changes: [put] })).toEqual([
      '7  put     payment/p1  10.0.0.1:8080  unhealthy (crashed)',
    ]);
  });
});
