// Validates one file with the code of the command that reads it, and of the node that receives it.
import { ConfigError } from '../../config/config-error.ts';
import type { Limits } from '../../config/limits.ts';
import { loadConfig, requireInitialMembers } from '../../config/load-config.ts';
import { messageOf } from '../../lib/errors.ts';
import { plural } from '../../lib/plural.ts';
import { clientConstructors } from '../../schema/clients.ts';
import { validateRequest } from '../../server/offline-validation.ts';
import type { CliContext } from '../context.ts';
import { updatesFromFile, withUserPath } from '../options/definition-input.ts';
import { instancesFromFile, stableIds } from '../options/instance-input.ts';
import { withFlagName } from '../output/field-names.ts';

// Each function throws an error with the first problem, and warns through the context.

export function checkConfig(path: string, context: CliContext): Limits {
  const load = (flags: Readonly<Record<string, string>> = {}): ReturnType<typeof loadConfig> =>
    loadConfig({
      flags: new Map(Object.entries({ ...flags, config: path })),
      environment: context.environment,
      readFile: (file) => context.readText(file),
    });
  let loaded: ReturnType<typeof loadConfig>;
  try {
    loaded = load();
  } catch (error) {
    if (!messageOf(error).startsWith('--node-id: required')) throw error;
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
  return loaded.config.limits;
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
    throw new ConfigError(withFlagName(messageOf(error), path));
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
