// npm run suite -- h2spec: the HTTP/2 conformance tests of h2spec against a node with each gRPC
// server. Needs Go, to build h2spec.
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { print } from '../../../support/print.ts';
import { requireProgram } from '../../../support/required-program.ts';
import { scenario } from '../../../support/scenario.ts';
import { build, cached } from '../install.ts';

const VERSION = '2.2.1';
/** h2spec has no go.mod, so this pins the libraries that it imports. */
const MODULES = [
  `github.com/summerwind/h2spec@v${VERSION}+incompatible`,
  'github.com/fatih/color@v1.19.0',
  'github.com/spf13/cobra@v1.10.2',
  'golang.org/x/net@v0.65.0',
];

async function install(cwd: string): Promise<void> {
  await build(cwd, ['go', 'mod', 'init', 'tools']);
  await build(cwd, ['go', 'get', ...MODULES]);
  await build(cwd, ['go', 'build', '-mod=mod', 'github.com/summerwind/h2spec/cmd/h2spec']);
}

/** Whether each case passed, by section and title. Skipped cases are left out. */
async function runAgainst(h2spec: string, server: string): Promise<ReadonlyMap<string, boolean>> {
  const cluster = await ProcessCluster.start({ nodes: 1, flags: ['--grpc-server', server] });
  try {
    const [host = '', port = ''] = defined(cluster.endpoints[0], 'a node runs').split(':');
    const report = join(cluster.directory, 'h2spec.xml');
    const args = ['--strict', '--host', host, '--port', port, '--junit-report', report];
    // It exits with 1 whenever a case fails.
    await new Promise((resolve) => execFile(h2spec, args, resolve));
    if (cluster.pids().length === 0) throw new Error(`the node crashed:\n${cluster.logTails()}`);
    const results = new Map<string, boolean>();
    for (const testCase of readFileSync(report, 'utf8').split('<testcase ').slice(1)) {
      const [, section, title] = /package="([^"]*)" classname="([^"]*)"/.exec(testCase) ?? [];
      if (testCase.includes('<skipped')) continue;
      let name = `${section} ${title}`;
      while (results.has(name)) name += ' (again)';
      results.set(name, !/<(failure|error)/.test(testCase));
    }
    const passed = [...results.values()].filter(Boolean).length;
    print(`${server}: ${passed} of ${results.size} cases passed`);
    return results;
  } finally {
    await cluster.stop();
  }
}

scenario('builtin passes every case that grpc-js passes', async (context) => {
  requireProgram(context, 'go');
  const h2spec = join(await cached(`h2spec-${VERSION}`, install), 'h2spec');
  const builtin = await runAgainst(h2spec, 'builtin');
  const grpcJs = await runAgainst(h2spec, 'grpc-js');
  const failed = [...builtin.keys()].filter((name) => builtin.get(name) === false);
  expect(builtin.size).toBeGreaterThan(0);
  expect(failed.filter((name) => grpcJs.get(name) === true)).toEqual([]);
  return ['both fail:', ...failed].join('\n');
});
