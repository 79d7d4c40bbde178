// `rollcall agent`: registers the services in files and containers, and checks them locally.
import { setFlagsFromString } from 'node:v8';
import { type Command, InvalidArgumentError } from 'commander';
import { limitNames, limitSpecs } from '../../../shared/config/limits.ts';
import { protoName } from '../../../shared/input/named-fields.ts';
import { DEFAULT_TTL_MS } from '../../../shared/model/instance/defaults.ts';
import { cleanHost } from '../../../shared/model/values/host.ts';
import type { AgentFlags } from '../agent/run-agent.ts';
import type { CliContext } from '../context.ts';
import {
  addClientOptions,
  collect,
  durationArg,
  integerArg,
  normalizeName,
} from '../options/client-options.ts';
import { addOutputOptions, withOutputFormat } from '../options/output-option.ts';
import { addRemovedOptions } from '../options/removed-options.ts';
import { patternsArg } from '../options/service-patterns.ts';

export function addOnlyAgent(program: Command, context: CliContext): void {
  // The agent allocates in short bursts, for which V8 would grow its heap by 20 to 30 MB.
  setFlagsFromString('--optimize-for-size');
  addAgent(program, withOutputFormat(program, context));
  addOutputOptions(program);
}

export function addAgent(program: Command, context: CliContext): void {
  const command = program
    .command('agent')
    .summary("register a host's services from files or container labels, and check them")
    .description(
      "Register the services in a directory of Rollcall's instance files or a Consul agent's " +
        'files (JSON, YAML or HCL), and run their checks on this host.\n' +
        'With --docker, register the containers that have the label rollcall.service.\n' +
        'SIGHUP reloads the files. The services stay registered when the agent stops, and leave ' +
        'rotation unless it returns within the TTL.',
    )
    .option('--config-dir <dir>', 'directory of the files; may be repeated', directoryArg)
    .option(
      '--docker [url]',
      'register labelled containers (default: DOCKER_HOST, or unix:///var/run/docker.sock)',
    )
    .option(
      '--docker-network <name>',
      "register the containers' addresses in this network, instead of published ports",
    )
    .option(
      '--docker-project <name>',
      "register only this Compose project's containers, in networks that their proxies are on, and join those networks",
    )
    .option(
      '--docker-only <pattern>',
      'labels may name only NAMESPACE/SERVICE, where a trailing * matches any suffix; may be repeated',
      patternsArg,
    )
    .option(
      '--host <host>',
      "this host's address (default: advertise_addr, or the address on the route to the registry)",
      hostArg,
    )
    .option(
      '--node-name <name>',
      "this host's name (default: node_name, its stored name, or the host name)",
      normalizeName,
    )
    .option(
      '--node-meta <key=value>',
      "this host's metadata, added to node_meta; may be repeated",
      metaArg,
    )
    .option('--enable-command-checks', 'allow the checks in the files to run commands')
    .option(
      '--ttl-ms <n>',
      'time until the services of a dead host leave rotation',
      durationArg('milliseconds', 500, 86_400_000),
      DEFAULT_TTL_MS,
    )
    .option('--deregister-on-exit', 'deregister the services on SIGINT or SIGTERM')
    .option('--dry-run', 'validate and list the services, without connecting to the registry')
    .option(
      '--cluster-limit <name=value>',
      'for --dry-run: a limit of the cluster that is not the default, as in checks=16; may be repeated',
      limitArg,
    );
  addRemovedOptions(command, 'agent', context);
  addClientOptions(command, { namespace: true }).action(async (flags: AgentFlags) => {
    const { runAgent } = await import('../agent/run-agent.ts');
    await runAgent(flags, context);
  });
}

const directoryArg = (text: string, earlier?: readonly string[]): readonly string[] =>
  collect(normalizeName(text), earlier);

function metaArg(text: string, earlier: AgentFlags['nodeMeta']): AgentFlags['nodeMeta'] {
  const [, key, value = ''] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  if (key === undefined) throw new InvalidArgumentError('Use key=value.');
  return { ...earlier, [key]: value };
}

function limitArg(text: string, earlier: AgentFlags['clusterLimit']): AgentFlags['clusterLimit'] {
  const [, key = '', value = ''] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  const name = limitNames.find((one) => protoName(one) === protoName(key));
  if (name === undefined)
    throw new InvalidArgumentError('Use name=value, with the name of a limit, as in checks=16.');
  const { min, max } = limitSpecs[name];
  return { ...earlier, [name]: integerArg(min, max)(value) };
}

function hostArg(text: string): string {
  const clean = cleanHost(text);
  if (clean.kind === 'invalid') throw new InvalidArgumentError(clean.problem);
  return clean.host;
}
