// npm run suite -- xds-clients: unmodified gRPC clients and Envoy against a three-node cluster. The
// suite installs them, and then runs in its own namespaces, where it can define a host name.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Command, Option } from 'commander';
import type { GrpcStackName } from '../../../../src/api/grpc/server.ts';
import { run } from '../../../support/harness/environments/command.ts';
import { interruption, print, runTrials, summarize, type Trial } from '../../../support/trials.ts';
import { parseUsage, usageOrExit } from '../../../support/usage.ts';
import { isIsolated, runIsolated, whyNoNamespaces } from '../tools/namespaces.ts';
import { CLUSTER_NAME, NODE_HOSTS } from './cluster.ts';
import { discovery } from './discovery.ts';
import { runExamples } from './examples.ts';
import { type Installation, installAll, nodeProgram } from './installation.ts';
import { rolling } from './rolling.ts';
import { mtls, tokens } from './security.ts';

const SUITE = 'npm run suite -- xds-clients';
const SCENARIOS = { discovery, rolling, tokens, mtls };
const GRPC_SERVERS: readonly GrpcStackName[] = ['builtin', 'grpc-js'];
/** Passes the installation into the namespaces, which reach no package registry. */
const INSTALLATION_VARIABLE = 'XDS_CLIENTS_INSTALLATION';

interface Options {
  readonly quick: boolean;
  readonly only?: readonly string[];
  readonly grpcServer?: GrpcStackName;
}

const options = usageOrExit((args) => {
  const names = [...Object.keys(SCENARIOS), 'examples'];
  const command = new Command(SUITE)
    .option('--quick', 'only two replacements with the Node client; installs nothing', false)
    .addOption(
      new Option('--only <name...>', 'run only these scenarios').choices(names).conflicts('quick'),
    )
    .addOption(new Option('--grpc-server <name>', 'use only this server').choices(GRPC_SERVERS));
  return parseUsage(command, args).opts<Options>();
});

/** Returns the exit code. */
async function runScenarios(installation: Installation): Promise<number> {
  const { quick, only = quick ? ['rolling'] : undefined } = options;
  const { grpcServer: chosen = quick ? 'builtin' : undefined } = options;
  const { envoy, examples } = installation;
  const trials: Trial[] = [];
  let skipped = 0;
  const skip = (reason: string): void => {
    skipped++;
    print(`skipped: ${reason}`);
  };
  for (const grpcServer of chosen ? [chosen] : GRPC_SERVERS) {
    for (const [name, scenario] of Object.entries(SCENARIOS)) {
      if (only?.includes(name) === false) continue;
      const replay = `${SUITE} ${quick ? '--quick' : `--only ${name}`} --grpc-server ${grpcServer}`;
      const trial = () => scenario({ grpcServer, installation, quick });
      trials.push({ name: `${name} (${grpcServer})`, replay, run: trial });
    }
  }
  if (only?.includes('examples') !== false) {
    const [proxy] = envoy ?? [];
    const replay = `${SUITE} --only examples`;
    if (!isIsolated || !examples || !proxy) skip('examples: need namespaces');
    else trials.push({ name: 'examples', replay, run: () => runExamples(examples, proxy) });
  }
  return summarize(await runTrials(trials, print, interruption()), skipped, print);
}

async function defineClusterName(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-xds-'));
  const lines = ['127.0.0.1 localhost', ...NODE_HOSTS.map((host) => `${host} ${CLUSTER_NAME}`)];
  writeFileSync(join(directory, 'hosts'), `${lines.join('\n')}\n`);
  await run('mount', ['--bind', join(directory, 'hosts'), '/etc/hosts']);
  // The mount keeps the file alive.
  rmSync(directory, { recursive: true });
}

async function main(): Promise<number> {
  if (options.quick) return runScenarios({ node: nodeProgram('node-client') });
  if (isIsolated) {
    // Exit with the parent, so that this process is never orphaned.
    process.stdin.once('end', () => process.exit(130)).resume();
    await defineClusterName();
    process.exit(
      await runScenarios(JSON.parse(process.env[INSTALLATION_VARIABLE] ?? '') as Installation),
    );
  }
  const installation = await installAll();
  const reason = whyNoNamespaces();
  if (reason !== undefined) {
    print(`skipped: failover by host name, and so Go and Java in the rolling scenario: ${reason}`);
    return runScenarios(installation);
  }
  process.env[INSTALLATION_VARIABLE] = JSON.stringify(installation);
  return runIsolated(fileURLToPath(import.meta.url));
}

process.exitCode = await main();
