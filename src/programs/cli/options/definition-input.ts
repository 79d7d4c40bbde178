// Builds the updates of service definitions from flags, arguments and files. Each changes only its
// own part of the stored definition, except for a Definition in a file, which replaces it.
import { type DefinitionUpdate, hasRules } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { InputError } from '../../../shared/model/values/input-error.ts';
import { type FileEntry, readDefinitionFile } from '../../../shared/input/definition-file.ts';
import { integerReader } from '../../../shared/model/values/fields.ts';
import { readPercent } from '../../../shared/input/service-definition.ts';
import { readTarget } from '../../../shared/input/service-manifest.ts';
import { inputName } from './input-name.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import { printable } from '../../../shared/text/printable.ts';
import { unquote } from '../../../shared/text/unquote.ts';
import type { Definition } from '../../../shared/schema/gen/rollcall/v1/Definition.ts';
import type { PortMap } from '../../../shared/schema/gen/rollcall/v1/PortMap.ts';
import type { Selector } from '../../../shared/schema/gen/rollcall/v1/Selector.ts';
import type { Subset } from '../../../shared/schema/gen/rollcall/v1/Subset.ts';
import type { CliContext } from '../context.ts';
import { parseFile } from './instance-input.ts';
import { withDefaultNamespace } from './default-namespace.ts';

export interface UserUpdate extends DefinitionUpdate {
  /** The file and entry that the update comes from, as a message prefix; '' for flags. */
  readonly source: string;
  /** Maps the field paths of a Definition to what the user wrote. */
  readonly paths: ReadonlyMap<string, string>;
  /** The version that a Definition in a file states, if any. */
  readonly fileVersion?: string | undefined;
}

type Modify = DefinitionUpdate['modify'];

const FLAG_PATHS = new Map([
  ['namespace', '--namespace'],
  ['selector.metadata', '--select'],
  ['selector.services', '--from'],
  ['ports', '--port'],
  ['min_healthy', '--min-healthy'],
  ['call_policy.ejection_failures', '--ejection-failures'],
]);

export const flagUpdate = (name: string, namespace: string, modify: Modify): UserUpdate => ({
  namespace,
  name,
  modify,
  source: '',
  paths: FLAG_PATHS,
});

export interface MemberFlags {
  readonly select?: readonly string[];
  readonly from?: readonly string[];
  readonly port?: readonly string[];
}

export function membersFromFlags({ select, from, port }: MemberFlags): Modify {
  const conditions = {
    ...(select && { metadata: labelsOf(select) }),
    ...(from && { services: [...from] }),
  };
  const ports = port?.flatMap(commaSeparated).map(portMapOf);
  return (stored) => ({ ...withConditions(stored, conditions), ...(ports && { ports }) });
}

export interface PolicyFlags {
  readonly protocol?: string;
  readonly callTimeoutMs?: number;
  readonly maxAttempts?: number;
  readonly ejectionFailures?: number;
  readonly ejectionMs?: number;
  readonly off?: true;
}

export function policyFromFlags(flags: PolicyFlags): Modify {
  const given = Object.entries({
    protocol: flags.protocol === 'auto' ? '' : flags.protocol,
    timeout_ms: flags.callTimeoutMs,
    max_attempts: flags.maxAttempts,
    ejection_failures: flags.ejectionFailures,
    ejection_ms: flags.ejectionMs ?? (flags.ejectionFailures === 0 ? 0 : undefined),
  }).filter(([, value]) => value !== undefined);
  if (flags.off ? given.length > 0 : given.length === 0) {
    throw new ConfigError(
      'specify either settings or --off, for example: rollcall policy payment --call-timeout-ms 2s --max-attempts 3',
    );
  }
  return (stored) => ({
    ...stored,
    call_policy: flags.off ? null : { ...stored.call_policy, ...Object.fromEntries(given) },
  });
}

/** Keeps the selector's other conditions. A selector without any is removed. */
function withConditions(stored: Definition, conditions: Selector): Definition {
  const selector = { ...stored.selector, ...conditions };
  const { services = [], tags = [], metadata = {}, zone, region, version } = selector;
  const count = services.length + tags.length + Object.keys(metadata).length;
  return { ...stored, selector: count > 0 || zone || region || version ? selector : null };
}

const commaSeparated = (text: string): readonly string[] =>
  unquote(text).replace(/,\s*$/, '').split(',').map(unquote);

/** As in kubectl, `a=1,b=2` is two labels, and `a==1` is `a=1`. `a=1,2` is one label. */
function labelsOf(texts: readonly string[]): Readonly<Record<string, string>> {
  const labels = new Map<string, string>();
  for (const text of texts.flatMap((one) => unquote(one).split(/,(?=[^,]*=)/))) {
    const [, key, value = ''] = /^\s*([^=]*[^=!\s])\s*==?(.*)$/s.exec(text) ?? [];
    if (key === undefined) throw new ConfigError(`--select: "${text}" is not key=value`);
    if (labels.has(key)) throw new ConfigError(`--select: ${key} is given twice`);
    labels.set(key, unquote(value));
  }
  return Object.fromEntries(labels);
}

function portMapOf(text: string): PortMap {
  const [, name = '', port, target] = /^(?:([^=:]+)=)?([^=:]+)(?::([^=:]+))?$/.exec(text) ?? [];
  if (port === undefined) {
    throw new ConfigError(`--port: "${text}" is not [NAME=]PORT[:TARGET], as in 80:8080`);
  }
  return asUsageError(() => ({
    name,
    port: integerReader(1, 65_535)('--port', port),
    ...(target === undefined ? {} : readTarget('--port', target)),
  }));
}

/** Parses `v2=10` and `v2=10%`. */
export function subsetsOf(texts: readonly string[]): Subset[] {
  const percents = new Map<string, number>();
  for (const text of texts.flatMap(commaSeparated)) {
    const [, version, share = ''] = /^([^=]*[^=\s])\s*=([^=]*)$/s.exec(text) ?? [];
    if (version === undefined) {
      throw new ConfigError(`"${text}" is not VERSION=PERCENT, as in v2=10${labelSplitHint(text)}`);
    }
    if (percents.has(version)) throw new ConfigError(`${version}: is given twice`);
    percents.set(
      version,
      asUsageError(() => readPercent(version, share)),
    );
  }
  return [...percents].map(([version, percent]) => ({ selector: { version }, percent }));
}

/** Returns a hint if the text has the form KEY=VALUE=PERCENT, and otherwise ''. */
function labelSplitHint(text: string): string {
  const [, key, value, percent] = /^([^=]+)=([^=]+)=(\d+)%?$/.exec(text) ?? [];
  if (key === undefined) return '';
  if (key === 'version') return `: use ${value}=${percent}`;
  const selector =
    key === 'zone' || key === 'region'
      ? `${key}: ${value}`
      : key === 'tag'
        ? `tags: [${value}]`
        : `metadata: {${key}: ${value}}`;
  return `: to split by ${key}, use rollcall define --file with split: [{selector: {${selector}}, percent: ${percent}}]`;
}

/** Accepts NAMESPACE/SERVICE only for the namespace of the definition. */
export function failoverServices(texts: readonly string[], namespace: string): string[] {
  const own = namespace || DEFAULT_NAMESPACE;
  return texts.map((text) => {
    const [, scope = own, service = text] = /^([^/]+)\/([^/]+)$/.exec(text) ?? [];
    if (scope === own) return service;
    throw new ConfigError(
      `${text}: failover cannot cross namespaces: name a service in namespace ${own}`,
    );
  });
}

function asUsageError<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof InputError ? new ConfigError(error.message) : error;
  }
}

/** `namespace` is the value of --namespace, or ''. */
export function updatesFromFile(
  path: string,
  namespace: string,
  context: CliContext,
): readonly UserUpdate[] {
  const entries = readFile(path, context);
  if (entries.length === 0)
    throw new ConfigError(`--file: ${inputName(path)} contains no service to define`);
  const scoped = namespace === '' ? withDefaultNamespace(entries, context) : entries;
  const seen = new Set<string>();
  return scoped.map((entry) => {
    const source = `${path}: ${entry.label}`;
    const scope = entry.namespace || namespace;
    if (namespace !== '' && scope !== namespace) {
      throw new ConfigError(
        `--namespace: ${namespace} conflicts with ${inputName(path)}, which sets namespace ${scope} for ${entry.name}: remove one of them`,
      );
    }
    const key = `${scope || DEFAULT_NAMESPACE}/${entry.name}`;
    if (seen.has(key)) throw new ConfigError(`--file: ${source}: is given twice`);
    seen.add(key);
    // An incomplete file must not remove a definition.
    if (entry.kind === 'definition' && !hasRules(entry.definition)) {
      throw new ConfigError(
        `--file: ${source}: has no selector, ports, split or failover, and no call_policy: to remove it, use rollcall undefine`,
      );
    }
    return { namespace: scope, name: entry.name, source, ...changeOf(entry) };
  });
}

function changeOf(entry: FileEntry): Pick<UserUpdate, 'modify' | 'paths' | 'fileVersion'> {
  if (entry.kind === 'definition') {
    const { definition } = entry;
    return {
      modify: (stored) => withStoredProtection(definition, stored),
      paths: new Map(),
      fileVersion: definition.version?.toString(),
    };
  }
  const { labels, ports, paths } = entry.manifest;
  const modify: Modify = (stored) => ({
    ...withConditions(stored, { metadata: labels }),
    ports: [...ports],
  });
  return { modify, paths };
}

/** As in the API, only a stated `protect` changes the protection. */
function withStoredProtection(definition: Definition, stored: Definition): Definition {
  if ((definition.protect ?? 'UNSPECIFIED') !== 'UNSPECIFIED') return definition;
  const { protect = 'UNSPECIFIED', last_resort_ms = 0 } = stored;
  return { last_resort_ms, ...definition, protect };
}

function readFile(path: string, context: CliContext): readonly FileEntry[] {
  const { entries, warnings } = parseFile(path, context, readDefinitionFile);
  for (const line of warnings) context.warn(printable(`rollcall: warning: ${path}: ${line}`));
  return entries;
}

/** Rewrites a server error so that it names the flag, or the field as written in the file. */
export function withUserPath(message: string, { source, paths }: UserUpdate): string {
  const text = message.replace(/^definition\./, '');
  const [field = '', written = ''] =
    [...paths]
      .filter(([path]) => text.startsWith(path) && /^[:.[ ]/.test(text.slice(path.length)))
      .toSorted(([one], [other]) => other.length - one.length)[0] ?? [];
  const rest = text.slice(field.length);
  if (source !== '') return `--file: ${source}: ${written}${rest}`;
  // A flag has no subfields, so `--port[1].name` becomes `--port (number 2): name`.
  const [item = '', at = '0', dot] = /^\[(\d+)\](\.)?/.exec(rest) ?? [];
  const ordinal = at === '0' ? '' : ` (number ${Number(at) + 1})`;
  return `${written}${ordinal}${dot === undefined ? '' : ': '}${rest.slice(item.length)}`;
}
