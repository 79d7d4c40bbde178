// The shell command that gives a service a certain split.
import type { Command } from 'commander';
import { isLiteralToken } from '../../../client/index.ts';
import { isInlinePem } from '../../../shared/text/pem.ts';
import { shellWord } from '../../../shared/text/printable.ts';
import type { Definition } from '../../../shared/schema/gen/rollcall/v1/Definition.ts';
import type { Subset } from '../../../shared/schema/gen/rollcall/v1/Subset.ts';
import type { CliContext } from '../context.ts';

const CLUSTER_OPTIONS = new Set([
  'endpoints',
  'config',
  'tls-ca',
  'tls-cert',
  'tls-key',
  'token-file',
]);

/** The version, if that is the subset's only condition. */
export function onlyVersionOf({ selector }: Subset): string | undefined {
  const { version, zone, region, tags = [], metadata = {} } = selector ?? {};
  const isOnly = !zone && !region && tags.length + Object.keys(metadata).length === 0;
  return isOnly && version ? version : undefined;
}

/** The options that lead to the same cluster and namespace, apart from literal credentials. */
function scopeOf(running: Command): string {
  const words = running.options.flatMap((option) => {
    const [name, key] = [option.name(), option.attributeName()];
    const value: unknown = running.getOptionValue(key);
    const isTyped = CLUSTER_OPTIONS.has(name) && running.getOptionValueSource(key) === 'cli';
    if (typeof value !== 'string' || !(isTyped || name === 'namespace')) return [];
    return ` --${name} ${isInlinePem(value) || isLiteralToken(value) ? 'FILE' : shellWord(value)}`;
  });
  return words.join('');
}

/**
 * `running` is the command that the operator has typed. `stopped` are versions that are at 0% now,
 * where percentages that do not name them would leave them.
 */
export function splitCommand(
  definition: Definition,
  running: Command,
  context: CliContext,
  stopped: readonly string[] = [],
): string {
  const { name = '', split = [] } = definition;
  const shares = split.map((subset) => `${onlyVersionOf(subset) ?? ''}=${subset.percent ?? 0}`);
  const named = split.map(onlyVersionOf);
  const namesAll = stopped.every((version) => named.includes(version));
  const isComplete = split.length === 0 || namesAll;
  const scope = `${namesAll ? '' : ' --force'}${scopeOf(running)}`;
  if (isComplete && shares.every((share) => /^\w[\w.:/+-]*=\d+$/.test(share)))
    return `${context.command} split ${shellWord(name)} ${shares.join(' ') || '--off'}${scope}`;
  const file = JSON.stringify({ ...definition, version: null, status: null }, withoutDefaults);
  return `printf %s ${shellWord(file)} | ${context.command} define --file -${scope}`;
}

/** Keeps empty text, which can be the value of a label. */
const withoutDefaults = (_key: string, value: unknown): unknown =>
  typeof value === 'object' && Object.keys(value ?? {}).length === 0 ? undefined : value;
