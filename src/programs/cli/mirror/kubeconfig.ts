// Reads and merges kubeconfig files as kubectl does. Errors never quote their content, which
// includes tokens and private keys.
import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { readTextFile } from '../../../shared/input/text-file.ts';
import { NestingError } from '../../../shared/input/nesting.ts';
import { parseYamlDocuments, YamlError } from '../../../shared/input/yaml-documents.ts';
import { messageOf } from '../../../shared/lib/errors.ts';

/** The fields of a cluster or a user. */
export interface KubeconfigEntry {
  /** For errors, as in `kubeconfig FILE: user admin`. */
  readonly subject: string;
  /** Relative paths are resolved against the directory of the file that defines the entry. */
  readonly directory: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

export interface KubeconfigContext {
  readonly cluster: KubeconfigEntry;
  readonly user: KubeconfigEntry | undefined;
}

interface KubeconfigFile {
  readonly path: string;
  readonly content: Readonly<Record<string, unknown>>;
}

type Kind = 'cluster' | 'user' | 'context';

export const isMapping = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** '' if the field is absent. */
export function textField(fields: Readonly<Record<string, unknown>>, name: string): string {
  const value = fields[name];
  return typeof value === 'string' ? value : '';
}

/** Does not quote the value, which may be a token or a key that was pasted in place of a path. */
export const missingFile = (subject: string): ConfigError =>
  new ConfigError(`${subject}: no such file: expected the path of a file, not its content`);

/** `subject` names the setting in the error. Throws ConfigError. */
export function readSetting(subject: string, path: string): string {
  try {
    return readTextFile(path);
  } catch (error) {
    if (!existsSync(path)) throw missingFile(subject);
    throw new ConfigError(`${subject}: cannot read ${path}: ${messageOf(error)}`);
  }
}

/** The first file that sets a value or defines a name wins. Throws ConfigError. */
export function readKubeconfig(paths: readonly string[], contextName?: string): KubeconfigContext {
  const files = paths.map(readFile);
  const subject = `kubeconfig ${paths.join(', ')}`;
  const find = (kind: Kind, name: string): KubeconfigEntry => {
    const entries = entriesOf(files, kind);
    const entry = entries.get(name);
    if (entry !== undefined) return entry;
    const known = entries.size === 0 ? '' : `: it has ${[...entries.keys()].join(', ')}`;
    throw new ConfigError(`${subject}: there is no ${kind} "${name}"${known}`);
  };
  const current = files.map(({ content }) => textField(content, 'current-context')).find(Boolean);
  const name = contextName ?? current;
  if (name === undefined) throw new ConfigError(`${subject}: no current-context: set --context`);
  const { fields } = find('context', name);
  const user = textField(fields, 'user');
  return {
    cluster: find('cluster', textField(fields, 'cluster')),
    user: user === '' ? undefined : find('user', user),
  };
}

function readFile(path: string): KubeconfigFile {
  const text = readSetting('kubeconfig', path);
  let content: unknown;
  try {
    // Every scalar stays text, as in a context named 2024.
    const documents = parseYamlDocuments(text, true);
    content = documents.length > 1 ? undefined : (documents[0] ?? {});
  } catch (error) {
    if (error instanceof NestingError)
      throw new ConfigError(`kubeconfig ${path}: ${error.message}`);
    const line = error instanceof YamlError ? error.line : undefined;
    throw new ConfigError(`kubeconfig ${path}: invalid YAML${line ? ` in line ${line}` : ''}`);
  }
  if (isMapping(content)) return { path, content };
  throw new ConfigError(`kubeconfig ${path}: expected clusters, users and contexts`);
}

function entriesOf(
  files: readonly KubeconfigFile[],
  kind: Kind,
): ReadonlyMap<string, KubeconfigEntry> {
  const entries = new Map<string, KubeconfigEntry>();
  for (const { path, content } of files) {
    const list = content[`${kind}s`];
    for (const item of Array.isArray(list) ? list.filter(isMapping) : []) {
      const [name, fields] = [textField(item, 'name'), item[kind]];
      if (entries.has(name)) continue;
      entries.set(name, {
        subject: `kubeconfig ${path}: ${kind} ${name}`,
        directory: dirname(resolve(path)),
        fields: isMapping(fields) ? fields : {},
      });
    }
  }
  return entries;
}
