// A leak ends every access that came from the token, and a team cannot erase the entries of others.
import { expect, test } from 'vitest';
import {
  type ChangeGrant,
  type CommandBody,
  requiredLevel,
} from '../../../../../src/core/registry/index.ts';
import { parseRules } from '../../../../../src/shared/input/access-rules.ts';
import { fixtureOf, makeGrant } from '../access-fixture.ts';
import { sessionOf } from '../fixtures.ts';

const LEAK_MS = 2e12;
const GRANTS = { ops: 'all:*', shop: 'all,delegate:shop/*', bank: 'all,delegate:bank/*' };

const change = (name: string, fields: Partial<ChangeGrant>): ChangeGrant => ({
  kind: 'changeGrant',
  name,
  rules: undefined,
  expiresAtMs: undefined,
  ...fields,
});
const allow = (name: string, text: string): ChangeGrant =>
  change(name, { rules: parseRules('allow', [text]) });
const rotate = (name: string, digest: string, overlapMs = 1000): ChangeGrant =>
  change(name, { token: { digest, overlapMs } });
const revoke = (name: string): CommandBody => ({ kind: 'revokeGrant', name });
const leak = (name: string): ChangeGrant =>
  change(name, { token: { digest: 'after the leak', overlapMs: 0, leakedSinceMs: LEAK_MS } });

type Step = readonly [client: string, body: CommandBody];

function teams(level = 21) {
  const fixture = fixtureOf(GRANTS, sessionOf({}, undefined, level));
  const { grants } = fixture.registry;
  let unixTimeMs = LEAK_MS - 3;
  const run = (...steps: readonly Step[]): void => {
    for (const [client, body] of steps)
      expect(fixture.send(client, body, { unixTimeMs: unixTimeMs++ }).kind).toMatch(
        /^(granted|revoked)/,
      );
  };
  run(
    ['shop', makeGrant('cart', 'register:shop/cart', { expiresAtMs: 2 * LEAK_MS })],
    ['shop', rotate('cart', 'routine')],
    ['bank', makeGrant('ledger', 'register:bank/ledger')],
  );
  const history = (name: string) =>
    grants.changes({ name, sinceMs: 0, beforeRevision: Infinity, limit: Infinity });
  return { run, history, names: () => grants.all().map(({ name }) => name) };
}

const admin = (client: string, name: string): Step => [client, makeGrant(name, 'all:*')];
const manyAuthors = 'abcdefghi'
  .split('')
  .flatMap((name): Step[] => [admin('bootstrap', name), [name, rotate('cart', name, 0)]]);

const CASES: readonly (readonly [string, string, readonly Step[], readonly string[]])[] = [
  ['shop', 'did nothing', [['bank', rotate('ledger', 'x')]], []],
  ['shop', 'issued a grant', [['shop', makeGrant('ci', 'all:shop/*')]], ['ci']],
  ['shop', 'rotated one', [['shop', rotate('cart', 'x')]], ['cart']],
  ['shop', 'widened one', [['shop', allow('cart', 'all:shop/*')]], ['cart']],
  ['shop', 'narrowed one', [['shop', allow('cart', 'read:shop/cart')]], []],
  ['shop', 'extended one', [['shop', change('cart', { expiresAtMs: 3 * LEAK_MS })]], ['cart']],
  ['shop', 'extended an overlap', [['shop', rotate('cart', '', 9000)]], ['cart']],
  [
    'shop',
    'was not the last author',
    [['shop', allow('cart', 'all:shop/*')], ...manyAuthors],
    ['cart'],
  ],
  ['ops', 'did nothing', [['bank', rotate('ledger', 'x')], admin('bootstrap', 'a')], []],
  ['ops', 'created a chain', [admin('ops', 'a'), admin('a', 'b')], ['a', 'b']],
  [
    'ops',
    'removed a link',
    [admin('ops', 'a'), admin('a', 'b'), ['b', revoke('a')], admin('bootstrap', 'a')],
    ['b'],
  ],
  ['ops', 'rotated a team', [['ops', rotate('bank', 'x')]], ['bank', 'ledger']],
];

test.for(CASES)('the leaked token of %s %s', ([leaked, , steps, expected]) => {
  const { run, names, history } = teams();
  run(...steps);
  const before = names();
  run(['bootstrap', leak(leaked)]);
  expect(before.filter((name) => !names().includes(name))).toEqual(expected);
  expect(history(leaked)[0]?.revoked ?? []).toEqual(expected);
});

test('a team revokes nothing through the name of a former administrator', () => {
  const { run, names } = teams();
  run(admin('ops', 'a'), ['a', revoke('ops')], ['shop', makeGrant('ops', 'read:shop/*')]);
  run(['shop', leak('ops')]);
  expect(names()).toContain('a');
  expect(requiredLevel(leak('ops'))).toBe(21);
});

const LONG_RULES = Array.from({ length: 64 }, (_, at) => `read:shop/${'x'.repeat(60)}${at}`).join(
  ' ',
);

test.for([
  [20, 0],
  [21, 2],
] as const)('at level %i, a full audit log keeps %i entries of another team', ([level, kept]) => {
  const { run, history, names } = teams(level);
  run(['shop', makeGrant('ci', 'all:shop/*')]);
  const flood = allow('cart', LONG_RULES);
  for (let count = 0; count < 2000; count++) run(['shop', flood]);
  expect([history('ci').length, history('bank').length]).toEqual([0, kept]);
  if (level === 20) return;
  run(['bank', rotate('ledger', 'x')], ['bootstrap', leak('shop')]);
  expect([history('bank').length, history('bootstrap').length]).toEqual([3, 1]);
  expect(names()).not.toContain('ci');
});
