// Runs before each test file: fixes the seed of all property tests and the trusted CAs, keeps
// probes on this host, and measures the file's CPU time.
import * as fc from 'fast-check';
import { beforeAll, TestRunner } from 'vitest';
import { LOOPBACK_TARGETS, NO_DNS_QUERIES } from './loopback-only.ts';
import { TEST_SEED } from './test-variables.ts';

fc.configureGlobal({ seed: TEST_SEED });

// Tests trust only their own CAs. With this variable, every process that they start would first
// parse the host's bundle, which takes three times as long as starting Node.
delete process.env['NODE_EXTRA_CA_CERTS'];

Object.assign(process.env, LOOPBACK_TARGETS, NO_DNS_QUERIES);

const { meta } = TestRunner.getCurrentSuite().file;
beforeAll(() => {
  const before = process.cpuUsage();
  return () => {
    const { user, system } = process.cpuUsage(before);
    meta.cpuMs = (user + system) / 1000;
  };
});
