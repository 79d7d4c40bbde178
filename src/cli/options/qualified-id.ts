// NAMESPACE/ID in place of an instance id.
import type { Command } from 'commander';
import { type InstanceReference, parseReference } from '../../input/instance-references.ts';
import { inNamespace } from './instance-input.ts';

export const ID_HELP = 'instance id, or NAMESPACE/ID';

/** Throws ConfigError if the id is in another namespace than that of --namespace. */
export const referenceOf = (id: string, namespace: string | undefined): InstanceReference =>
  inNamespace('the argument', namespace, parseReference(id));

/** A `preAction` hook. For a command that takes one id, moves its namespace to --namespace. */
export function splitQualifiedId(command: Command): void {
  if (!command.registeredArguments.some(({ description }) => description === ID_HELP)) return;
  const split = (value: unknown): unknown => {
    if (typeof value !== 'string' || !value.includes('/')) return value;
    const reference = referenceOf(value, command.opts<{ namespace?: string }>().namespace);
    command.setOptionValue('namespace', reference.namespace);
    return reference.instance_id;
  };
  // Any argument may be the id, because a keyword is accepted before or after it.
  command.processedArgs = command.processedArgs.map(split);
  command.setOptionValue('id', split(command.getOptionValue('id')));
}
