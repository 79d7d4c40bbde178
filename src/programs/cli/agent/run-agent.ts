// The composition root of `rollcall agent`: its files, containers, probes, signals and log.
import { resolve } from 'node:path';
import { Agent } from '../../agent/agent.ts';
import type { RunCheck } from '../../agent/check-runner.ts';
import { configAt, type ConfigOptions, readFiles } from '../../agent/config-dir.ts';
import { ConfigSource, noInterface } from '../../agent/config-source.ts';
import { ContainerAgent } from '../../agent/containers/container-agent.ts';
import { plannedServices } from '../../agent/containers/dry-run.ts';
import { hostAddress, systemInterfaces } from '../../agent/host-address.ts';
import type { NodeFlags } from '../../agent/host-node.ts';
import type { HostService } from '../../agent/host-service.ts';
import { checkBatch } from '../../agent/registry-rules.ts';
import { advertisedHost, type RegistryClient } from '../../../client/index.ts';
import type { Engine } from '../../../integrations/docker/engine.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { defaultLimits, type Limits } from '../../../shared/config/limits.ts';
import { formatAddress } from '../../../shared/net/address/address.ts';
import { assert } from '../../../shared/lib/assert.ts';
import { DEFAULT_TTL_MS } from '../../../shared/model/instance/defaults.ts';
import { softwareVersion } from '../../../shared/package/software-version.ts';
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
import { containerSettings, contextWarning, type DockerFlags, engineOf } from './docker-flags.ts';
import { notifyStarted } from '../../server/systemd-notify.ts';

export interface AgentFlags extends ClientFlags, NodeFlags, DockerFlags {
  readonly configDir?: readonly string[];
  readonly enableCommandChecks?: true;
  readonly deregisterOnExit?: true;
  readonly dryRun?: true;
  readonly clusterLimit?: Partial<Limits>;
}

type Log = ProxyLog['write'];

interface Setup {
  readonly flags: AgentFlags;
  readonly options: ConfigOptions;
  readonly engine: Engine | undefined;
  readonly log: Log;
}

/** Stands for the address that only a connection to the registry shows. */
const UNKNOWN_ADDRESS = 'this-host';

export async function runAgent(flags: AgentFlags, context: CliContext): Promise<void> {
  const output = proxyLog(context, flags.json === true);
  const log: Log = (...line) => output.write(...line);
  const configDirs = [...new Set(flags.configDir?.map((one) => resolve(one)))];
  const engine = engineOf(flags, context);
  if (configDirs.length === 0) {
    if (engine === undefined)
      throw new ConfigError('--config-dir: required unless --docker is set');
    if (flags.nodeName ?? flags.nodeMeta)
      throw new ConfigError('--node-name and --node-meta require --config-dir, which may be empty');
  }
  const options: ConfigOptions = {
    configDirs,
    ttlMs: flags.ttlMs,
    nodeName: flags.nodeName,
    nodeMeta: flags.nodeMeta,
    namespace: flags.namespace ?? '',
    allowsCommands: flags.enableCommandChecks === true,
    host: flags.host,
    warn: (line) => log('warn', 'file-warning', line),
  };
  const warn = (line: string, event: string): void => log('warn', event, line);
  const otherContext = contextWarning(flags, context.environment);
  if (otherContext !== undefined) warn(otherContext, 'docker-context');
  const setup = { flags, options, engine, log };
  try {
    if (flags.dryRun) {
      createClient(flags, context, warn).close();
      return await dryRun(setup);
    }
    context.ignoreClosedOutput();
    const stop = context.interruption();
    await withClient(
      flags,
      context,
      'write',
      (client) => serve(setup, context, client, stop),
      warn,
    );
  } finally {
    engine?.close();
  }
}

async function dryRun({ flags, options, engine, log }: Setup): Promise<void> {
  const limits = { ...defaultLimits, ...flags.clusterLimit };
  let address = flags.host;
  if (options.configDirs.length > 0) {
    const files = await readFiles(options);
    const network = { interfaces: systemInterfaces, routeAddress: async () => UNKNOWN_ADDRESS };
    address = await hostAddress(network, files.configuredAddress);
    if (address === undefined) options.warn(noInterface(files));
    const { nodes, services } = await configAt(options, files, address ?? UNKNOWN_ADDRESS);
    const batch = [...nodes, ...services];
    const advice = '; if the cluster has another limit, pass it with --cluster-limit';
    checkBatch(options.configDirs.join(', '), batch, limits, advice);
    list(batch, log);
  }
  if (engine === undefined) return;
  const settings = containerSettings(flags, engine, address ?? UNKNOWN_ADDRESS);
  list(await plannedServices(engine, settings, limits, log), log);
}

async function serve(
  { flags, options, engine, log }: Setup,
  context: CliContext,
  client: RegistryClient,
  interruption: AbortSignal,
): Promise<void> {
  const { configDirs, ttlMs } = options;
  const ended = new AbortController();
  const stop = AbortSignal.any([interruption, ended.signal]);
  const runCheck = checkRunner(context);
  const shared = { client, log, ttlMs, runCheck, newRequestId: () => newRequestId(context) };
  const network = {
    interfaces: systemInterfaces,
    routeAddress: () => advertisedHost('::', client),
  };
  const agent = configDirs.length > 0 ? new Agent({ ...shared, configDirs }) : undefined;
  const notify = (): void =>
    void notifyStarted(context.environment, (message) => context.warn(message));
  const source =
    agent &&
    new ConfigSource({
      ...options,
      runtime: client.runtime,
      network,
      log,
      stop,
      agent,
      onWaiting: notify,
    });
  // A longer TTL must not delay the agent's lists of containers, or its reports to a restarted node.
  const paced = { ...shared, ttlMs: Math.min(ttlMs, DEFAULT_TTL_MS) };
  const containers =
    engine &&
    new ContainerAgent({ ...paced, engine }, async (current) => {
      const address = agent?.config?.address ?? (await hostAddress(network, flags.host, current));
      return address === undefined ? undefined : containerSettings(flags, engine, address);
    });
  context.onHangup(() => {
    void client.reloadCredentials();
    void source?.reload();
  });
  await source?.start();
  notify();
  const agents = [agent, containers].filter((one) => one !== undefined);
  // If one fails, the other stops too.
  const runs = agents.map((one) => one.run(stop).finally(() => ended.abort()));
  await Promise.allSettled(runs);
  await Promise.all(runs);
  if (flags.deregisterOnExit) await Promise.all(agents.map((one) => one.deregisterAll()));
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
  return ({ definition, host, port, command, container, hasNagiosCodes }, stop) => {
    const { target, timeoutMs } = definition;
    const run = (words: readonly string[]) =>
      runCommandCheck(words, timeoutMs, environment, stop, hasNagiosCodes);
    if (command !== undefined)
      return container === undefined ? run(command) : runContainerCheck(container, command, run);
    assert(target.kind !== 'reported', 'the agent does not run reported checks');
    return prober.probe({ host, port, target, timeoutMs, loopback: true });
  };
}
