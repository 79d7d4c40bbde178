// Loads the agent's configuration directories: all files, or nothing if any file is invalid.
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ConfigError } from '../../shared/config/config-error.ts';
import { checkFirstInstances } from '../../shared/input/instance-count.ts';
import { decodeFile } from '../../shared/input/text-file.ts';
import { parseHcl } from './hcl.ts';
import { protoName } from '../../shared/input/named-fields.ts';
import { NestingError } from '../../shared/input/nesting.ts';
import {
  isRawMap,
  parseRawDocuments,
  parseRawJson,
  type RawMap,
  type RawValue,
} from '../../shared/input/raw-value.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import { fileErrorText } from '../../shared/text/unquote.ts';
import { type ConsulFile, consulServices, readConsulConfig } from './consul-files.ts';
import { hostNodes, type NodeFlags } from './host-node.ts';
import { type DefinedService, type HostService, hostService } from './host-service.ts';
import { readNativeFile } from './native-file.ts';
import { checkBatch, WIDEST_LIMITS } from './registry-rules.ts';
import { programsOf, type TrustedPath, worldWritable } from './writable-files.ts';

export interface ConfigOptions extends NodeFlags {
  /** Absolute paths. The last one identifies the agent in its records. */
  readonly configDirs: readonly string[];
  readonly namespace: string;
  readonly ttlMs: number;
  readonly allowsCommands: boolean;
  /** Overrides the address in the files. */
  readonly host?: string | undefined;
  readonly warn: (line: string) => void;
}

/** The parsed files, which do not depend on the host's address. */
export interface HostFiles {
  readonly texts: readonly FileText[];
  readonly documents: readonly (readonly [file: string, document: RawValue])[];
  readonly consul: readonly ConsulFile[];
  /** A host, or a template that selects an address. */
  readonly configuredAddress: string | undefined;
}

export interface AgentConfig {
  readonly files: HostFiles;
  readonly address: string;
  readonly nodes: readonly HostService[];
  readonly services: readonly HostService[];
}

/** One batch of at most 1000 instances registers the services and the host's nodes. */
const MAX_SERVICES = 900;
const INSTANCE_KEYS = new Set(['instances', 'instance', 'service_name', 'name', 'host', 'port']);

const isConsul = (document: RawValue): document is RawMap =>
  isRawMap(document) && !Object.keys(document).some((key) => INSTANCE_KEYS.has(protoName(key)));

/** In Consul's JSON, the last value of a repeated key applies. An instance file may repeat none. */
function parseDocuments(text: string): readonly RawValue[] {
  try {
    return parseRawDocuments(text);
  } catch (error) {
    if (error instanceof NestingError) throw error;
    const document = withLastValues(text);
    if (!isConsul(document)) throw error;
    return [document];
  }
}

/** Null if the text is not JSON. */
function withLastValues(text: string): RawValue {
  try {
    return parseRawJson(JSON.stringify(JSON.parse(text)));
  } catch {
    return null;
  }
}

async function inFile<T>(file: string, read: () => T | Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    const [problem] = (fileErrorText(error) ?? messageOf(error)).split('\n');
    throw new ConfigError(`${file && `${file}: `}${problem}`);
  }
}

type FileText = readonly [file: string, text: string];

/** Like Consul, reads the files in lexical order, and no subdirectories. */
async function readTexts(directory: string): Promise<readonly FileText[]> {
  const texts: FileText[] = [];
  for (const name of (await inFile(directory, () => readdir(directory))).toSorted()) {
    if (!/^[^.].*\.(?:json|hcl|ya?ml)$/i.test(name)) continue;
    const file = join(directory, name);
    await inFile(file, async () => {
      if (!(await stat(file)).isFile()) return;
      const text = decodeFile(await readFile(file));
      if (/\.ya?ml$/i.test(name)) checkFirstInstances(text, MAX_SERVICES);
      texts.push([file, text]);
    });
  }
  return texts;
}

async function parseTexts(
  directory: string,
  texts: readonly FileText[],
): Promise<readonly [string, RawValue][]> {
  // HCL includes JSON.
  const hcl = texts.filter(([file, text]) => /\.hcl$/i.test(file) && !/^\s*\{/.test(text));
  const parsed = await inFile(directory, () => parseHcl(hcl.map(([, text]) => text)));
  const documents: [string, RawValue][] = [];
  for (const entry of texts) {
    const [file, text] = entry;
    await inFile(file, () => {
      if (/^\s*\/[/*]/.test(text) && !hcl.includes(entry))
        throw new Error('begins with a comment that only HCL allows: remove it');
      const fromHcl = parsed[hcl.indexOf(entry)];
      for (const one of fromHcl ? [fromHcl()] : parseDocuments(text)) documents.push([file, one]);
    });
  }
  return documents;
}

/** Consul reads no YAML, so its directory may hold the files of other programs. */
function isOfOtherProgram([file, text]: FileText): boolean {
  if (!/\.ya?ml$/i.test(file)) return false;
  try {
    return parseRawDocuments(text).some((document) => {
      const services = isRawMap(document) ? (document['services'] ?? null) : null;
      const values = isRawMap(services) ? Object.values(services) : [];
      // Compose lists its services by name.
      return values.length > 0 && values.every(isRawMap);
    });
  } catch {
    return /^(?:docker-)?compose\./i.test(basename(file));
  }
}

/** `previous` is in effect before a reload. Throws ConfigError, naming the file. */
export async function readFiles(options: ConfigOptions, previous?: HostFiles): Promise<HostFiles> {
  const { configDirs } = options;
  const texts: FileText[] = [];
  for (const directory of configDirs) texts.push(...(await readTexts(directory)));
  const used = texts.filter(([file, text]) => {
    const isEmpty = text === '';
    if (!isEmpty && !isOfOtherProgram([file, text])) return true;
    const problem = isEmpty ? 'is empty' : 'is a Compose file';
    // A file that is being written must not deregister its services.
    if (previous?.documents.some(([one]) => one === file))
      throw new ConfigError(`${file}: ${problem}: remove it, or put only a comment in it`);
    options.warn(`${file}: skipped, because it ${problem}`);
    return false;
  });
  const documents = await parseTexts(configDirs.join(', '), used);
  const consul: ConsulFile[] = [];
  for (const [file, document] of documents) {
    if (!isConsul(document)) continue;
    const warn = (problem: string): void => options.warn(`${file}: ${problem}`);
    consul.push(await inFile(file, () => readConsulConfig(file, document, warn)));
  }
  const last = (key: 'advertiseAddress' | 'bindAddress'): string | undefined =>
    consul.findLast((one) => one[key] !== '')?.[key];
  const configuredAddress = options.host ?? last('advertiseAddress') ?? last('bindAddress');
  return { texts, documents, consul, configuredAddress };
}

/** Throws ConfigError, naming the file. */
export async function configAt(
  options: ConfigOptions,
  files: HostFiles,
  address: string,
): Promise<AgentConfig> {
  const { texts, documents, consul } = files;
  const { configDirs, namespace } = options;
  const directories = configDirs.join(', ');
  const settings = { ...options, address, configDir: configDirs.at(-1) ?? '' };
  const defined = [...(await inFile('', () => consulServices(consul, address, namespace)))];
  for (const [file, document] of documents.filter(([, one]) => !isConsul(one))) {
    defined.push(...(await inFile(file, () => readNativeFile(file, document, address, namespace))));
  }
  const withCommand =
    consul.find(({ checks }) => checks.some(({ command }) => command)) ??
    defined.find(({ local }) => local.some(({ command }) => command));
  if (withCommand !== undefined && !options.allowsCommands) {
    const fix = 'start the agent with --enable-command-checks';
    throw new ConfigError(`${withCommand.file}: a check runs a command: ${fix}`);
  }
  if (defined.length > MAX_SERVICES) {
    throw new ConfigError(
      `${directories}: defines ${defined.length} services, limit ${MAX_SERVICES}`,
    );
  }
  const services = new Map<string, HostService>();
  const add = async (one: DefinedService): Promise<HostService> => {
    const subject = `${one.file}: ${one.instance.instance_id}`;
    const service = await inFile(subject, () => hostService(one, settings));
    const other = services.get(service.key);
    if (other) throw new ConfigError(`${subject} is also defined in ${other.file}: change one id`);
    services.set(service.key, service);
    return service;
  };
  for (const one of defined) await add(one);
  const list = [...services.values()];
  const namespaces = new Set(list.map(({ instance }) => instance.namespace));
  if (namespaces.size === 0) namespaces.add(namespace);
  const nodes: HostService[] = [];
  for (const one of hostNodes(consul, settings, address, namespaces)) nodes.push(await add(one));
  const batch = [...nodes, ...list];
  checkBatch(directories, batch, WIDEST_LIMITS);
  await checkPermissions(options, texts, batch);
  return { files, address, nodes, services: list };
}

/** Covers the files without a command too, because a command can be added before the next reload. */
async function checkPermissions(
  { configDirs, allowsCommands }: ConfigOptions,
  texts: readonly FileText[],
  services: readonly HostService[],
): Promise<void> {
  if (!allowsCommands) return;
  const programs = services.flatMap(({ file, checks }) =>
    checks.flatMap(({ command = [] }) =>
      programsOf(command).map((one): TrustedPath => [one, file]),
    ),
  );
  const files = texts.map(([file]): TrustedPath => [file, file]);
  const directories = configDirs.map(
    (one): TrustedPath => [one, texts.find(([file]) => dirname(file) === one)?.[0] ?? one],
  );
  const [problem] = await worldWritable([...files, ...directories, ...programs]);
  if (problem !== undefined) throw new ConfigError(problem);
}
