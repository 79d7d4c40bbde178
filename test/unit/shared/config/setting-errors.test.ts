// How errors show settings, and the forms that a file may use.
import { expect, test } from 'vitest';
import { configOf } from './config-of.ts';

const fromFile = (text: string) => configOf({ config: 'f' }, { HOME: '/home/ann' }, text);

test.for([
  ['consul-upstream', 'http://bob:SECRET@127.0.0.1:1'],
  ['consul-upstream', 'bob:SECRET@127.0.0.1:1'],
  ['consul-upstream', 'http://bob:SECRET/ "SECRET@127.0.0.1:1'],
  ['consul-upstream', `http://bob:${'SECRET'.repeat(20)}@127.0.0.1:1`],
  ['consul-upstream', '127.0.0.1:1?token=SECRET'],
  ['join', 'http://bob:SECRET@127.0.0.1:1'],
  ['listen-http', 'http://bob:SECRET@127.0.0.1:1/?token=SECRET'],
] as const)('the error for --%s %s has no secret', ([flag, value]) => {
  expect(() => configOf({ [flag]: value })).toThrow(/^(?!.*SECRET).*\[redacted]/i);
});

test('a missing setting is spelled like the one that requires it', () => {
  expect(() => fromFile('backup_every: 1h')).toThrow(/^f: backup_dir: required/);
  expect(() => fromFile('tls_cert: c')).toThrow(/^f: tls_ca: required/);
  expect(() => fromFile('listen_peer: 0.0.0.0:1')).toThrow(/^f: advertise_peer: required/);
  expect(() => configOf({}, { ROLLCALL_BACKUP_KEEP: '1' })).toThrow(/^ROLLCALL_BACKUP_DIR: /);
});

test.for([
  ['join', 'a:1,b:1'],
  ['initial_members', 'n1=a:1,n2=b:1'],
  ['http_origins', 'http://a,http://b'],
  ['http_hosts', 'a,b'],
] as const)('%s may be a list', ([key, text]) => {
  expect(fromFile(`${key}: ${JSON.stringify(text.split(','))}`)).toEqual(
    fromFile(`${key}: ${text}`),
  );
});

test('backup_dir may start with ~', () => {
  expect(fromFile('backup_dir: ~/b').backups?.directory).toBe('/home/ann/b');
});

test('a value that still has the quotes of an environment file is reported as such', () => {
  const variables = { ROLLCALL_NODE_ID: 'n1', ROLLCALL_LISTEN_CLIENT: '"127.0.0.1:7400"' };
  expect(() => configOf({}, variables)).toThrow('ROLLCALL_LISTEN_CLIENT: has quotes around');
});
