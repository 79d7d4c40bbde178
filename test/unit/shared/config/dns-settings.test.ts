// The DNS listen address and zone settings.
import { expect, test } from 'vitest';
import { loadConfig } from '../../../../src/shared/config/load-config.ts';

test('the zone is accepted in any domain notation and normalized', () => {
  const flags = new Map([
    ['node-id', 'n1'],
    ['listen-dns', '[::1]:7453'],
    ['dns-zone', 'Corp.Example.'],
  ]);
  const { config } = loadConfig({ flags, environment: {}, readFile: () => '' });
  expect(config).toMatchObject({
    listenDns: { host: '::1', port: 7453 },
    dnsZone: 'corp.example',
  });
});
