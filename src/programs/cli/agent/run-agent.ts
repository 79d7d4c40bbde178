// The composition root of `rollcall agent`: its files, probes, signals and log.
import { resolve } from 'node:path';
import { Agent } from '../../agent/agent.ts';
import type { RunCheck } from '../../agent/check-runner.ts';
import { configAt, type ConfigOptions, readFiles } from '../../agent/config-dir.ts';
import { ConfigSource, noInterface } from '../../agent/config-source.ts';
import { hostAddress, systemInterfaces } from '../../agent/host-address.ts';
import type { NodeFlags } from '../../agent/host-node.ts';
import type { HostService } from '../../agent/host-service.ts';
import { checkBatch } from '../../agent/registry-rules.ts';
import { advertisedHost, type RegistryClient } from '../../../client/index.ts';
import { defaultLimits, type Limits } from '../../../shared/config/limits.ts';
import { formatAddress } from '../../../shared/lib/address.ts';
import { assert } from '../../../shared/lib/assert.ts';
import { softwareVersion } from '../../../shared/lib/software-version.ts';
import { systemLookup } from '../../../core/probes/host-addresses.ts';
import { createProber } from '../../../core/probes/prober.ts';
import { systemClock } from '../../server/system-clock.ts';
import type { CliContext } from '../context.ts';
import {
  type ClientFlags,
  createClient,
  newRequestId,
  withClient,
} from '../options/client-options.ts';
import { type ProxyLog, proxyLog } from '../proxy/proxy-log.ts';
import { runCommandCheck } from './command-check.ts';
import { runContainerCheck } from './container-check.ts';

export interface AgentFlags extends ClientFlags, NodeFlags {
  readonly configDir: readonly string[];
  readonly host?: string;
  readonly ttlMs: number;
  readonly enableCommandChecks?: true;
  readonly rejectWritableFiles?: true;
  readonly deregisterOnExit?: true;
  readonly dryRun?: true;
  readonly clusterLimit?: Partial<Limits>;
}

type Log = ProxyLog['write'];

/** Stands for the address that only a connection to the registry shows. */
const UNKNOWN_ADDRESS = 'this-host';

export async function runAgent(flags: AgentFlags, context: CliContext): Promise<void> {
  const output = proxyLog(context, flags.json === true);
  const log: Log = (...line) => output.write(...line);
  const configDirs = [...new Set(flags.configDir.map((one) => resolve(one)))];
  const settings = { configDirs, ttlMs: flags.ttlMs };
  const options: ConfigOptions = {
    ...settings,
    nodeName: flags.nodeName,
    nodeMeta: flags.nodeMeta,
    namespace: flags.namespace ?? '',
    allowsCommands: flags.enableCommandChecks === true,
    rejectsWritableFiles: flags.rejectWritableFiles === true,
    host: flags.host,
    warn: (line) => log('warn', 'file-warning', line),
  };
  const warn = (line: string, event: string): void => log('warn', event, line);
  if (flags.dryRun) {
    createClient(flags, context, warn).close();
    const files = await readFiles(options);
    const network = { interfaces: systemInterfaces, routeAddress: async () => UNKNOWN_ADDRESS };
    const address = await hostAddress(network, files.configuredAddress);
    if (address === undefined) options.warn(noInterface(files));
    const { nodes, services } = await configAt(options, files, address ?? UNKNOWN_ADDRESS);
    const batch = [...nodes, ...services];
    const advice = '; if the cluster has another limit, pass it with --cluster-limit';
    checkBatch(configDirs.join(', '), batch, { ...defaultLimits, ...flags.clusterLimit }, advice);
    return list(batch, log);
  }
  context.ignoreClosedOutput();
  const stop = context.interruption();
  const work = async (client: RegistryClient): Promise<void> => {
    const agent = new Agent({
      ...settings,
      client,
      log,
      newRequestId: () => newRequestId(context),
      runCheck: checkRunner(context),
    });
    const network = {
      interfaces: systemInterfaces,
      routeAddress: () => advertisedHost('::', client),
    };
    const source = new ConfigSource({
      ...options,
      runtime: client.runtime,
      network,
      log,
      stop,
      agent,
    });
    context.onHangup(() => {
      void client.reloadCredentials();
      void source.reload();
    });
    await source.start();
    await agent.run(stop);
    if (flags.deregisterOnExit) await agent.deregisterAll();
  };
  await withClient(flags, context, 'write', work, warn);
}

function list(batch: readonly HostService[], log: Log): void {
  for (const { key, instance, checks } of batch) {
    const { host = '', port = 0 } = instance;
    const kinds = checks.map((one) => (one.command ? 'command' : one.definition.target.kind));
    const text = `${key} at ${formatAddress({ host, port })}, local checks: ${kinds.join(', ') || 'none'}`;
    log('info', 'service', text, { instance });
  }
}

function checkRunner({ environment }: CliContext): RunCheck {
  const userAgent = `rollcall/${softwareVersion()} (agent)`;
  const prober = createProber({
    clock: systemClock,
    lookup: systemLookup,
    isLocal: true,
    userAgent,
  });
  return ({ definition: { target, timeoutMs }, host, port, command, container }, stop) => {
    const run = (words: readonly string[]) => runCommandCheck(words, timeoutMs, environment, stop);
    if (command !== undefined)
      return container === undefined ? run(command) : runContainerCheck(container, command, run);
    assert(target.kind !== 'reported', 'the agent does not run reported checks');
    return prober.probe({ host, port, target, timeoutMs, loopback: true });
  };
}
