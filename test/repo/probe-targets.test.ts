// Nodes connect to the addresses of failed instances. No test, benchmark or example may make them
// send a packet to another host.
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createTargetRules } from '../../src/core/probes/target-rules.ts';
import { loadConfig } from '../../src/shared/config/load-config.ts';
import { isLoopback } from '../../src/shared/net/address/address-range.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const root = repositoryRoot();

/** Each match as its file and its first group. */
function matchesIn(globs: readonly string[], pattern: RegExp): (readonly [string, string])[] {
  const files = globSync(globs, { cwd: root, exclude: ['**/node_modules/**'] }).toSorted();
  return files.flatMap((file) =>
    [...readFileSync(join(root, file), 'utf8').matchAll(pattern)].map(
      ([, found = '']) => [file, found] as const,
    ),
  );
}

/** The literal `--host` of a register command, or a literal `host` field before a `port`. */
const REGISTERED_HOST =
  /(?:\bregister\b.*--host(?: |", ")|\bhost"?(?:: *|=)["'`](?=[^"'`]*.,\s*"?port\b))([\w.:-]+)/gi;

const isRemote = ([, host]: readonly [string, string]): boolean =>
  !host.startsWith('127.') && !isLoopback(host) && !['0.0.0.0', '::'].includes(host);

test('a node that inherits the environment of a test probes only loopback addresses', () => {
  const flags = new Map([['node-id', 'n1']]);
  const { config } = loadConfig({ flags, environment: process.env, readFile: () => '' });
  const denyReason = createTargetRules(config.checkTargets);
  const addresses = ['127.0.0.1', '127.1.2.3', '::1', '10.0.0.1', '192.0.2.1', 'fd00::1'];
  const allowed = addresses.filter((address) => denyReason(address, true) === undefined);
  expect(allowed).toEqual(['127.0.0.1', '127.1.2.3', '::1']);
  expect(process.env['RES_OPTIONS']).toBe('attempts:0');
});

test('only these files change the targets of real nodes, or clear their environment', () => {
  const found = matchesIn(
    ['test/{e2e,integration,support}/**/*.{ts,sh}', 'test/unit/**/*{-process,.isolated}.test.ts'],
    /(check[-_]targets|\benv(?: |', ')-i\b)/gi,
  );
  expect([...new Set(found.map(([file]) => file))]).toEqual([
    // These run in network namespaces of their own.
    'test/e2e/faults/election/launchers.ts',
    'test/e2e/interop/tools/namespaces.ts',
    'test/e2e/operations/compose/three-hosts.sh',
    'test/e2e/operations/helm/sandbox.ts',
    'test/e2e/operations/systemd/host.sh',
    'test/e2e/operations/systemd/hosts.ts',
    // These set the targets to addresses of this host.
    'test/integration/production.test.ts',
    'test/support/harness/environments/open-testbed.ts',
    'test/support/loopback-only.ts',
    // This one clears the environment of a program that is not a node.
    'test/unit/programs/cli/containment-process.test.ts',
  ]);
});

test('benchmarks, whose nodes have the default targets, contain only loopback addresses', () => {
  const sources = ['test/bench/**/*.{ts,go}'];
  const ipv4 = /["'`](\d+(?:\.(?:\d+|%d|\$\{[^}]*\})){3})["'`:]/g;
  const found = [...matchesIn(sources, ipv4), ...matchesIn(sources, REGISTERED_HOST)];
  expect(found.length).toBeGreaterThan(10);
  expect(found.filter(isRemote)).toEqual([]);
});

test('examples, the manual and the tests of containers register only loopback addresses', () => {
  const globs = [
    'README.md',
    'docs/start.md',
    'docs/{guides,operations,reference}/*.md',
    'docker-compose*.yml',
    '{examples,cluster}/**/*.{js,mjs,py,go,sh,md,yml,yaml}',
    'test/e2e/{operations/compose,package/release}/*.ts',
  ];
  const remote = matchesIn(globs, REGISTERED_HOST).filter(isRemote);
  expect([...new Set(remote.map(([file]) => file))]).toEqual([
    // Every address in this runbook is a placeholder. Tests replace them, or have a namespace.
    'docs/operations/production.md',
    'test/e2e/operations/compose/three-hosts.ts',
  ]);
});
