// Parsing of access rules. An incomplete rule never grants more than was written.
import { expect, test } from 'vitest';
import { parseRules, ruleText } from '../../../../src/shared/input/access-rules.ts';

const read = (text: string): string => parseRules('allow', [text]).map(ruleText).join(' ');

test.for([
  ['read:*', 'read:*'],
  ['Read: *', 'read:*'],
  ['all:*/*', 'all:*'],
  ['*:shop/web*', 'all:shop/web*'],
  ['read, register : shop/Web', 'read,register:shop/web'],
  ['read:shop/* pay/* register:x/y', 'read:shop/* read:pay/* register:x/y'],
  ['read:a/b,register:a/b', 'read,register:a/b'],
  ["'read:*'", 'read:*'],
  ['“read:shop/web”', 'read:shop/web'],
  ['register:shop\\web', 'register:shop/web'],
  ['register:shop:web,read:a:b', 'register:shop/web read:a/b'],
  ['register=shop/web', 'register:shop/web'],
] as const)('%s means %s', ([text, rules]) => {
  expect(read(text)).toBe(rules);
});

test.for([
  [
    'register:',
    '"register:" has no scope: use register:* for all services, or register:NAMESPACE/SERVICE',
  ],
  ['read:* operate:', '"operate:" has no scope: use operate:* for all services'],
  ['all', '"all" has no scope: use all:* for all services'],
  ['read, register', '"read, register" has no scope: use read,register:* for all services'],
  ['register:shop/', '"shop/" has no service: did you mean shop/*?'],
  ['register:/web', '"/web" has no namespace: did you mean default/web?'],
  ['register:/', '"/" has no namespace: did you mean default/*?'],
  ['read *', '"*" has no colon before it: use read:*'],
  ['read *, register:x/y', '"*" has no colon before it: use read:*'],
  ['*', '"*" has no colon before it: use read:*'],
  ['register:shop:', '"register:shop:" has no scope'],
  ['shop/web', '"shop/web" has no colon before it: use read:shop/web'],
] as const)('%s is rejected', ([text, problem]) => {
  expect(() => read(text)).toThrow(`allow: ${problem}`);
});
