// The namespace of a command without --namespace: ROLLCALL_NAMESPACE, or else `default`.
import { validNamespace } from '../../../client/core/options/names.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import type { Command } from 'commander';
import { unquote } from '../../../shared/text/unquote.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import { inputName } from './input-name.ts';
import type { Instance } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { CliContext } from '../context.ts';

/** Returns '' if the variable is not set. Call it only if a namespace is missing, as it may throw. */
function defaultNamespace(context: CliContext): string {
  const namespace = unquote(context.environment['ROLLCALL_NAMESPACE'] ?? '');
  checkRemovedVariable(namespace || DEFAULT_NAMESPACE, context);
  try {
    return namespace && validNamespace(namespace);
  } catch (error) {
    throw new ConfigError(`ROLLCALL_NAMESPACE: ${messageOf(error)}`);
  }
}

/** Ignoring the variable would make a command change another namespace than the one it names. */
function checkRemovedVariable(namespace: string, context: CliContext): void {
  const value = unquote(context.environment['ROLLCALL_CLI_NAMESPACE'] ?? '');
  if (value === '') return;
  if (value !== namespace) {
    throw new ConfigError(
      `ROLLCALL_CLI_NAMESPACE: no longer exists, and the command would use namespace ${namespace}: set ROLLCALL_NAMESPACE=${value}, or pass --namespace ${value}. Then remove the variable`,
    );
  }
  context.warn('rollcall: warning: ROLLCALL_CLI_NAMESPACE is no longer needed: remove it.');
}

/** For the entries of a file. Those that name a namespace keep it. */
export function withDefaultNamespace<T extends { readonly namespace?: string }>(
  entries: readonly T[],
  context: CliContext,
): readonly T[] {
  const namespace = entries.every((one) => one.namespace) ? '' : defaultNamespace(context);
  return entries.map((one) => (one.namespace || namespace === '' ? one : { ...one, namespace }));
}

/**
 * Applies --namespace to an instance that has none, and rejects a conflict. An empty value, as from
 * an unset shell variable, is ignored.
 */
export function inNamespace<T extends Instance>(
  path: string,
  namespace: string | undefined,
  instance: T,
): T {
  if (namespace === undefined || namespace === '') return instance;
  const declared = instance.namespace ?? '';
  if (declared === '') return { ...instance, namespace };
  if (declared === namespace) return instance;
  const name = instance.instance_id ?? instance.service_name;
  throw new ConfigError(
    `--namespace: ${namespace} conflicts with ${inputName(path)}, which sets namespace ${declared} for ${name}: remove one of them`,
  );
}

/** A `preAction` hook. With --file, the file parser applies the default instead. */
export function applyDefaultNamespace(command: Command, context: CliContext): void {
  const usesNamespace = command.options.some(
    ({ long, hidden }) => long === '--namespace' && !hidden,
  );
  const {
    namespace = '',
    file,
    allNamespaces,
    all,
    host,
  } = command.opts<Record<string, unknown>>();
  const spansNamespaces =
    allNamespaces === true ||
    (command.name() === 'protect' && all === true) ||
    (command.name() === 'maintenance' && host !== undefined);
  if (!usesNamespace || spansNamespaces || namespace !== '' || file !== undefined) return;
  const value = defaultNamespace(context);
  if (value === '') return;
  command.setOptionValueWithSource('namespace', value, 'default');
  command.setOptionValue('isDefaultNamespace', true);
}
