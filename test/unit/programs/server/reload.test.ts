// Reloading the settings, and reporting them without secrets.
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { loadConfig } from '../../../../src/shared/config/load-config.ts';
import { redactSecrets } from '../../../../src/shared/model/access/redact-secrets.ts';
import { reload } from '../../../../src/programs/server/reload.ts';
import { componentLogger } from '../../../../src/shared/telemetry/logger.ts';

function setup(flags: Record<string, string> = {}, environment: Record<string, string> = {}) {
  let file = 'shutdown_ms: 5000';
  const readConfig = () =>
    loadConfig({
      flags: new Map(Object.entries({ 'node-id': 'n1', config: 'f', ...flags })),
      environment,
      readFile: () => file,
    });
  const { config, settings } = readConfig();
  const lines: Record<string, unknown>[] = [];
  const log = pino({ level: config.logLevel }, { write: (line) => lines.push(JSON.parse(line)) });
  const active = new Map(settings.map((one) => [one.name, one]));
  const child = componentLogger(componentLogger(log, 'node'), 'grpc');
  /** Returns what is logged by the reload, and by a component at the level `debug`. */
  const reloadWith = async (text: string) => {
    file = text;
    await reload({ active, readConfig, tlsFiles: undefined, log });
    child.debug({ event: 'probe' });
    return lines.splice(0).filter(({ event }) => event !== 'reloading');
  };
  return { active, reloadWith };
}

test('the log level applies to existing loggers, and only other settings are reported', async () => {
  const { active, reloadWith } = setup();
  expect(await reloadWith('log_level: debug\nshutdown_ms: 5s')).toMatchObject([
    { event: 'log_level_changed', from: 'info', to: 'debug' },
    { event: 'probe' },
  ]);
  expect(active.get('log_level')).toMatchObject({ text: 'debug', source: 'file' });
  expect(await reloadWith('log_level: error\nshutdown_ms: soon')).toMatchObject([
    { event: 'config_not_applied', level: 50 },
    { event: 'probe' },
  ]);
  expect(await reloadWith('log_level: error\nshutdown_ms: 6s\nlimits: {tags: 9}')).toMatchObject([
    { event: 'log_level_changed', to: 'error' },
    { event: 'config_not_applied', settings: ['shutdown_ms', 'limits.tags'] },
  ]);
});

test.for([
  { source: 'flag', flags: { 'log-level': 'info' }, environment: {} },
  { source: 'environment', flags: {}, environment: { ROLLCALL_LOG_LEVEL: 'info' } },
])('a level from the $source overrides the file', async ({ source, flags, environment }) => {
  const { active, reloadWith } = setup(flags, environment);
  expect(await reloadWith('log_level: debug')).toEqual([]);
  expect(active.get('log_level')).toMatchObject({ text: 'info', source });
});

test('reported settings and messages contain no keys, tokens or URL credentials', () => {
  const pem = '-----BEGIN PRIVATE KEY-----\nSECRET\n-----END PRIVATE KEY-----';
  const { active } = setup({ 'tls-ca': 'ca.crt', 'tls-cert': btoa(pem), 'tls-key': pem });
  const texts = ['tls_ca', 'tls_cert', 'tls_key'].map((name) => active.get(name)?.text);
  expect(texts).toEqual(['ca.crt', '[redacted]', '[redacted]']);
  expect(redactSecrets(`https://me:p@ss@host/a?key=1 rct_${'aB'.repeat(21)}c "${pem}"`)).toBe(
    'https://[redacted]@host/a?[redacted] rct_… "[redacted]"',
  );
});
