// Validates one file with the code of the command that reads it, and of the node that receives it.
import { accessSync, constants } from 'node:fs';
import { parseAddress } from '../../../shared/config/address.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import type { Limits } from '../../../shared/config/limits.ts';
import {
  loadConfig,
  type LoadedConfig,
  type NodeConfig,
  requireInitialMembers,
} from '../../../shared/config/load-config.ts';
import { isWildcard } from '../../../shared/net/address/address.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { plural } from '../../../shared/text/plural.ts';
import { clientConstructors } from '../../../shared/schema/clients.ts';
import { validateRequest } from '../../server/offline-validation.ts';
import type { CliContext } from '../context.ts';
import { updatesFromFile, withUserPath } from '../options/definition-input.ts';
import { instancesFromFile, stableIds } from '../options/instance-input.ts';
import { withFlagName } from '../output/field-names.ts';
import { nodeTlsRules, openTls } from '../../../shared/config/open-tls.ts';
import { isInlinePem } from '../../../shared/text/pem.ts';

// Each function throws an error with the first problem, and warns through the context.

export function checkConfig(path: string, context: CliContext): Limits {
  const load = (flags: Readonly<Record<string, string>> = {}): LoadedConfig => {
    const result = loadConfig({
      flags: new Map(Object.entries({ ...flags, config: path })),
      environment: context.environment,
      readFile: (file) => context.readText(file),
    });
    rejectPortConflicts(result);
    return result;
  };
  let loaded: LoadedConfig;
  try {
    loaded = load();
  } catch (error) {
    if (!(error instanceof ConfigError) || error.missingKey !== 'node_id') throw error;
    // Nodes often share one file, and get their ids from a flag or a variable.
    const { limits } = load({ 'node-id': 'n1' }).config;
    context.warn('node_id: is not set, so the node needs --node-id or ROLLCALL_NODE_ID');
    return limits;
  }
  for (const warning of loaded.warnings) context.warn(warning);
  try {
    requireInitialMembers(loaded.config);
  } catch (error) {
    context.warn(`a node with an empty data directory would not start: ${messageOf(error)}`);
  }
  checkCertificates(loaded.config, context);
  return loaded.config.limits;
}

/** Files that this process cannot read may belong to another host or user. */
function checkCertificates(config: NodeConfig, context: CliContext): void {
  const { tls } = config;
  if (tls?.keyPair === undefined) return;
  try {
    for (const { from } of [tls.ca, tls.keyPair.cert, tls.keyPair.key])
      if (!isInlinePem(from)) accessSync(from, constants.R_OK);
  } catch {
    return;
  }
  const onExpiring = (until: string): void =>
    context.warn(`tls_cert: expires on ${until}: run rollcall certs renew`);
  openTls(tls, { ...nodeTlsRules(config), onExpiring }).warnBeforeExpiry();
}

/** Whether a listener on `host` also occupies its port on `other`. */
const covers = (host: string, other: string): boolean =>
  host === other ||
  (host === 'localhost' && other === '127.0.0.1') ||
  (isWildcard(host) && (host.includes(':') || !other.includes(':')));

/** A node detects these when it binds the addresses, which may be those of another host. */
function rejectPortConflicts({ settings }: LoadedConfig): void {
  const listeners = settings.flatMap(({ name, text }) => {
    const address = name.startsWith('listen_') ? parseAddress(text) : undefined;
    return address?.port ? { name, text, ...address } : [];
  });
  for (const [at, { name, text, host, port }] of listeners.entries()) {
    const other = listeners
      .slice(0, at)
      .find((one) => one.port === port && (covers(one.host, host) || covers(host, one.host)));
    if (other !== undefined) {
      throw new ConfigError(`${name}: ${text} is in use by ${other.name}: use another port`);
    }
  }
}

/** Returns a description of the content. */
export function checkInstances(path: string, limits: Limits, context: CliContext): string {
  const instances = [...instancesFromFile(path, undefined, context, stableIds(context))];
  const { Register, RegisterBatch } = clientConstructors().Registry.service;
  const [instance] = instances;
  try {
    if (instance !== undefined && instances.length === 1) {
      validateRequest.register(Register.requestSerialize({ instance }), limits);
    } else validateRequest.registerBatch(RegisterBatch.requestSerialize({ instances }), limits);
  } catch (error) {
    throw error instanceof Error ? new ConfigError(withFlagName(error, path)) : error;
  }
  return plural(instances.length, 'instance');
}

/** Returns a description of the content. */
export function checkDefinitions(path: string, limits: Limits, context: CliContext): string {
  const updates = updatesFromFile(path, '', context);
  const { PutDefinition } = clientConstructors().Definitions.service;
  for (const update of updates) {
    const { namespace, name, modify } = update;
    const definition = { ...modify({}), namespace, name, version: '0', status: null };
    try {
      validateRequest.putDefinition(PutDefinition.requestSerialize({ definition }), limits);
    } catch (error) {
      throw new ConfigError(withUserPath(messageOf(error), update));
    }
  }
  return plural(updates.length, 'service definition');
}
