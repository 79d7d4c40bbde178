// ROLLCALL_NAMESPACE is read by the SDK only. CLI commands use the `default` namespace regardless,
// because scripts rely on that, and warn when the variable names another namespace.
import type { Command } from 'commander';
import { unquote } from '../../../shared/lib/unquote.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/label.ts';
import { printable } from '../../../shared/lib/printable.ts';
import type { CliContext } from '../context.ts';

/** Warns if ROLLCALL_NAMESPACE names another namespace. For commands that use the default one. */
export function warnOfIgnoredNamespace(context: CliContext): void {
  const ignored = unquote(context.environment['ROLLCALL_NAMESPACE'] ?? '');
  if (ignored === '' || ignored === DEFAULT_NAMESPACE) return;
  context.warn(
    printable(
      `rollcall: warning: using namespace ${DEFAULT_NAMESPACE}, because commands ignore ROLLCALL_NAMESPACE: pass --namespace ${ignored}`,
    ),
  );
}

/** A `preAction` hook. With --file, the file parser warns instead: a file can set namespaces. */
export function checkNamespace(command: Command, context: CliContext): void {
  const usesNamespace = command.options.some(
    ({ long, hidden }) => long === '--namespace' && !hidden,
  );
  const { namespace = '', file, allNamespaces, host } = command.opts<Record<string, unknown>>();
  const spansNamespaces =
    allNamespaces === true || (command.name() === 'maintenance' && host !== undefined);
  if (usesNamespace && !spansNamespaces && namespace === '' && file === undefined) {
    warnOfIgnoredNamespace(context);
  }
}
