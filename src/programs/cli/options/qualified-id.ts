// NAMESPACE/ID in place of an instance id, and NAMESPACE/SERVICE in place of a service name.
import { ConfigError } from '../../../shared/config/config-error.ts';
import type { Command } from 'commander';
import {
  type InstanceReference,
  parseReference,
} from '../../../shared/input/instance-references.ts';
import type { ClientFlags } from './client-options.ts';
import { takesService } from './flag-aliases.ts';
import { inNamespace } from './default-namespace.ts';

export const ID_HELP = 'instance id, or NAMESPACE/ID';

/** Throws ConfigError if the id is in another namespace than that of --namespace. */
export function referenceOf(
  id: string,
  { namespace, isDefaultNamespace }: Pick<ClientFlags, 'namespace' | 'isDefaultNamespace'>,
): InstanceReference {
  const reference = parseReference(id);
  if (isDefaultNamespace && reference.namespace) return reference;
  return inNamespace('the argument', namespace, reference);
}

/** A `preAction` hook. Moves the namespace of a service, or of a single id, to --namespace. */
export function splitQualifiedId(command: Command): void {
  const split = (value: unknown): unknown => {
    if (Array.isArray(value)) return splitList(value.map(String), split);
    if (typeof value !== 'string' || !value.includes('/')) return value;
    const reference = referenceOf(value, command.opts());
    command.setOptionValue('namespace', reference.namespace);
    return reference.instance_id;
  };
  if ('service' in command.opts())
    command.setOptionValue('service', split(command.getOptionValue('service')));
  if (takesService(command)) command.processedArgs[0] = split(command.processedArgs[0]);
  if (!command.registeredArguments.some(({ description }) => description === ID_HELP)) return;
  // Any argument may be the id, because a keyword is accepted before or after it.
  command.processedArgs = command.processedArgs.map(split);
  command.setOptionValue('id', split(command.getOptionValue('id')));
}

function splitList(names: readonly string[], split: (name: string) => unknown): readonly unknown[] {
  if (new Set(names.map((name) => parseReference(name).namespace)).size < 2)
    return names.map(split);
  throw new ConfigError(`${names.join(', ')}: all services must name the same namespace`);
}
