// The composition root of `rollcall agent`: its files, probes, signals and log.
import { resolve } from 'node:path';
import { Agent } from '../../agent/agent.ts';
import type { RunCheck } from '../../agent/check-runner.ts';
import { type AgentConfig, type ConfigOptions, loadConfig } from '../../agent/config-dir.ts';
import type { NodeFlags } from '../../agent/host-node.ts';
import { advertisedHost, ClientError, type RegistryClient } from '../../../client/index.ts';
import { formatAddress } from '../../../shared/lib/address.ts';
import { assert } from '../../../shared/lib/assert.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { softwareVersion } from '../../../shared/lib/software-version.ts';
import { systemLookup } from '../../../core/probes/host-addresses.ts';
import { createProber } from '../../../core/probes/prober.ts';
import { systemClock } from '../../server/system-clock.ts';
import type { CliContext } from '../context.ts';
import { type ClientFlags, newRequestId, withClient } from '../options/client-options.ts';
import { type ProxyLog, proxyLog } from '../proxy/proxy-log.ts';
import { runCommandCheck } from './command-check.ts';

export interface AgentFlags extends ClientFlags, NodeFlags {
  readonly configDir: string;
  readonly host?: string;
  readonly ttlMs: number;
  readonly enableCommandChecks?: true;
  readonly deregisterOnExit?: true;
  readonly dryRun?: true;
}

type Log = ProxyLog['write'];

const RETRY_MS = 1000;

export async function runAgent(flags: AgentFlags, context: CliContext): Promise<void> {
  const output = proxyLog(context, flags.json === true);
  const log: Log = (...line) => output.write(...line);
  const settings = { configDir: resolve(flags.configDir), ttlMs: flags.ttlMs };
  const optionsWith = (detect: () => Promise<string>): ConfigOptions => ({
    ...settings,
    nodeName: flags.nodeName,
    nodeMeta: flags.nodeMeta,
    namespace: flags.namespace ?? '',
    allowsCommands: flags.enableCommandChecks === true,
    addressOf: async (configured) => flags.host ?? configured ?? detect(),
    warn: (line) => log('warn', 'file-warning', line),
  });
  if (flags.dryRun) return list(await loadConfig(optionsWith(async () => 'this-host')), log);
  context.ignoreClosedOutput();
  const stop = context.interruption();
  const work = async (client: RegistryClient): Promise<void> => {
    let address: Promise<string> | undefined;
    const options = optionsWith(() => (address ??= detectAddress(client, log, stop)));
    const agent = new Agent({
      ...settings,
      client,
      log,
      newRequestId: () => newRequestId(context),
      runCheck: checkRunner(context),
    });
    const load = async (): Promise<void> => agent.configure(await loadConfig(options));
    let loaded = load();
    context.onHangup(() => {
      void client.reloadCredentials();
      loaded = loaded.then(load).catch((error: unknown) => {
        log('warn', 'reload-failed', `nothing was reloaded: ${messageOf(error)}`);
      });
    });
    await loaded.catch((error: unknown) => {
      if (!stop.aborted) throw error;
    });
    await agent.run(stop);
    if (flags.deregisterOnExit) await agent.deregisterAll();
  };
  await withClient(flags, context, 'write', work, (line, event) => log('warn', event, line));
}

function list({ services, nodes }: AgentConfig, log: Log): void {
  for (const { key, instance, checks } of [...nodes, ...services]) {
    const { host = '', port = 0 } = instance;
    const kinds = checks.map((one) => (one.command ? 'command' : one.definition.target.kind));
    const text = `${key} at ${formatAddress({ host, port })}, local checks: ${kinds.join(', ') || 'none'}`;
    log('info', 'service', text, { instance });
  }
}

/** Retries, because a host may start before its network or the registry. */
async function detectAddress(client: RegistryClient, log: Log, stop: AbortSignal): Promise<string> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await advertisedHost('::', client);
    } catch (error) {
      if (!(error instanceof ClientError) || error.fate === 'final' || stop.aborted) throw error;
      if (attempt === 0) log('warn', 'sync-failed', `waiting for the registry: ${error.message}`);
      await client.runtime.sleep(RETRY_MS, stop);
    }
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
  return ({ definition: { target, timeoutMs }, host, port, command }, stop) => {
    if (command !== undefined) return runCommandCheck(command, timeoutMs, environment, stop);
    assert(target.kind !== 'reported', 'the agent does not run reported checks');
    return prober.probe({ host, port, target, timeoutMs, loopback: true });
  };
}
