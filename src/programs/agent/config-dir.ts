// Loads the agent's configuration directory: all of it, or nothing if any file is invalid.
import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ConfigError } from '../../shared/config/config-error.ts';
import { decodeText } from '../../shared/input/decode-text.ts';
import { parseHcl } from './hcl.ts';
import { protoName } from '../../shared/input/named-fields.ts';
import { isRawMap, parseRawDocuments, type RawValue } from '../../shared/input/raw-value.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import { fileErrorText } from '../../shared/lib/unquote.ts';
import { type ConsulFile, consulServices, readConsulConfig } from './consul-files.ts';
import { hostNodes, type NodeFlags } from './host-node.ts';
import { type HostService, hostService } from './host-service.ts';
import { readNativeFile } from './native-file.ts';

export interface ConfigOptions extends NodeFlags {
  /** An absolute path. */
  readonly configDir: string;
  readonly namespace: string;
  readonly ttlMs: number;
  readonly allowsCommands: boolean;
  /** Chooses the host's address, given the one in the files, if any. */
  readonly addressOf: (configured: string | undefined) => Promise<string>;
  readonly warn: (line: string) => void;
}

export interface AgentConfig {
  readonly address: string;
  readonly nodes: readonly HostService[];
  readonly services: readonly HostService[];
}

/** One batch of at most 1000 instances registers the services and the host's nodes. */
const MAX_SERVICES = 900;
const INSTANCE_KEYS = new Set(['instances', 'instance', 'service_name', 'name', 'host', 'port']);

const isNative = (document: RawValue): boolean =>
  !isRawMap(document) || Object.keys(document).some((key) => INSTANCE_KEYS.has(protoName(key)));

async function inFile<T>(file: string, read: () => T | Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    const [problem] = (fileErrorText(error) ?? messageOf(error)).split('\n');
    throw new ConfigError(`${file && `${file}: `}${problem}`);
  }
}

/** Like Consul, reads the files in lexical order, and no subdirectories. */
async function readDocuments(directory: string): Promise<readonly [string, RawValue][]> {
  const texts: [file: string, text: string][] = [];
  for (const name of (await inFile(directory, () => readdir(directory))).toSorted()) {
    if (!/^[^.].*\.(?:json|hcl|ya?ml)$/i.test(name)) continue;
    const file = join(directory, name);
    await inFile(file, async () => {
      if ((await stat(file)).isFile()) texts.push([file, decodeText(await readFile(file))]);
    });
  }
  // HCL includes JSON.
  const hcl = texts.filter(([file, text]) => /\.hcl$/i.test(file) && !/^\s*\{/.test(text));
  const parsed = await inFile(directory, () => parseHcl(hcl.map(([, text]) => text)));
  const documents: [string, RawValue][] = [];
  for (const entry of texts) {
    const [file, text] = entry;
    await inFile(file, () => {
      // A file that is being written must not deregister its services.
      if (text === '') throw new Error('is empty: remove it, or put a comment in it');
      if (/^\s*\/[/*]/.test(text) && !hcl.includes(entry))
        throw new Error('begins with a comment that only HCL allows: remove it');
      const fromHcl = parsed[hcl.indexOf(entry)];
      for (const one of fromHcl ? [fromHcl()] : parseRawDocuments(text))
        documents.push([file, one]);
    });
  }
  return documents;
}

/** Throws ConfigError, naming the file. */
export async function loadConfig(options: ConfigOptions): Promise<AgentConfig> {
  const { configDir, namespace } = options;
  const documents = await readDocuments(configDir);
  const consul: ConsulFile[] = [];
  for (const [file, document] of documents.filter(([, one]) => !isNative(one))) {
    const warn = (problem: string): void => options.warn(`${file}: ${problem}`);
    consul.push(await inFile(file, () => readConsulConfig(file, document, warn)));
  }
  const last = (key: 'advertiseAddress' | 'bindAddress'): string | undefined =>
    consul.findLast((one) => one[key] !== '')?.[key];
  const address = await options.addressOf(last('advertiseAddress') ?? last('bindAddress'));
  const defined = [...(await inFile('', () => consulServices(consul, address, namespace)))];
  for (const [file, document] of documents.filter(([, one]) => isNative(one))) {
    defined.push(...(await inFile(file, () => readNativeFile(file, document, address, namespace))));
  }
  const withCommand =
    consul.find(({ checks }) => checks.some(({ command }) => command)) ??
    defined.find(({ commands }) => commands.some(Boolean));
  if (withCommand !== undefined && !options.allowsCommands) {
    const fix = 'start the agent with --enable-command-checks';
    throw new ConfigError(`${withCommand.file}: a check runs a command: ${fix}`);
  }
  if (defined.length > MAX_SERVICES) {
    throw new ConfigError(
      `${configDir}: defines ${defined.length} services, limit ${MAX_SERVICES}`,
    );
  }
  const services = new Map<string, HostService>();
  for (const one of defined) {
    const subject = `${one.file}: ${one.instance.instance_id}`;
    const service = await inFile(subject, () => hostService(one, { ...options, address }));
    const other = services.get(service.key);
    if (other) throw new ConfigError(`${subject} is also defined in ${other.file}: change one id`);
    services.set(service.key, service);
  }
  const list = [...services.values()];
  const namespaces = new Set(list.map(({ instance }) => instance.namespace));
  if (namespaces.size === 0) namespaces.add(namespace);
  const nodes = hostNodes(consul, options, address, namespaces).map((one) =>
    inFile(one.file, () => hostService(one, { ...options, address })),
  );
  return { address, nodes: await Promise.all(nodes), services: list };
}
