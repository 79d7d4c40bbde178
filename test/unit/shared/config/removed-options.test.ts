// Removed settings of a node, as flags, variables and keys of the file.
import { expect, test } from 'vitest';
import { loadConfig } from '../../../../src/shared/config/load-config.ts';

type Texts = Readonly<Record<string, string>>;

const load = (flags: Texts, environment: Texts = {}, file = '') =>
  loadConfig({
    flags: new Map(Object.entries({ 'node-id': 'n1', ...flags })),
    environment,
    readFile: () => file,
  });

const SPELLINGS = Object.entries({
  '--dns-when-outdated': (value: string) => load({ 'dns-when-outdated': value }),
  ROLLCALL_DNS_WHEN_OUTDATED: (value: string) => load({}, { ROLLCALL_DNS_WHEN_OUTDATED: value }),
  'n1.yaml: dns_when_outdated': (value: string) =>
    load({ config: 'n1.yaml' }, {}, `dns_when_outdated: ${value}`),
});

test.for(SPELLINGS)("%s is ignored if it asks for today's behaviour", ([name, loadWith]) => {
  const { config, warnings } = loadWith('fail');
  expect(config).toEqual(load({}).config);
  expect(warnings).toEqual([`${name} is no longer needed: remove it.`]);
});

test.for(SPELLINGS)('%s otherwise names the upgrade step', ([name, loadWith]) => {
  expect(() => loadWith('serve')).toThrow(
    `${name}: no longer exists: an outdated node returns SERVFAIL, so list all nodes in each resolver. Then remove the option`,
  );
});

test('a renamed limit is an error that gives its new name, in a file and as a variable', () => {
  const file = 'limits: {max_remembered_answers: 2000}';
  expect(() => load({ config: 'n1.yaml' }, {}, file)).toThrow('dedup_entries');
  expect(() => load({}, { ROLLCALL_LIMIT_REMEMBER_ANSWERS_MS: '1m' })).toThrow('dedup_window_ms');
});
