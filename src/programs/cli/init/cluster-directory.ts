// The directory of `rollcall init`: the CA, the operator's settings, and a subdirectory per host.
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { DEFAULT_CLUSTER } from '../../../shared/config/address-lists.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { parseFile } from '../../../shared/config/config-file.ts';
import { readTextFile } from '../../../shared/input/text-file.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { regularFilePath } from '../../../shared/lib/regular-file.ts';
import { printable } from '../../../shared/text/printable.ts';
import { clusterOf } from '../../../shared/net/tls/subject.ts';
import { CA_NAME, certificatePaths, readCa } from '../certificate-files.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import {
  CA_DAYS,
  createCaFiles,
  createLeafFiles,
  LEAF_DAYS,
  nodeHosts,
} from '../make-certificates.ts';
import { addedConfig, type ExistingNode } from './added-config.ts';
import {
  BALANCER_FILE,
  balancerOf,
  CERTS_DIRECTORY,
  CONFIG_FILE,
  configOf,
  INSTALL_SCRIPT,
  OPERATOR,
  operatorSettings,
  type PlannedNode,
  SETTINGS_FILE,
  SYSTEMD_UNIT,
} from './host-files.ts';

const PUBLIC_MODE = 0o644;

/** Whatever the umask: root runs some of these files, and the node's group owns them. */
function writeNew(path: string, text: string, mode = PUBLIC_MODE): void {
  writeFileSync(path, text, { flag: 'wx', mode });
  chmodSync(path, mode);
}

const numbered = (hosts: readonly string[], after: number): readonly PlannedNode[] =>
  hosts.map((host, at) => ({ host, id: `n${after + at + 1}` }));

const SERVICE_FILES = [
  ['rollcall.service', SYSTEMD_UNIT],
  ['install.sh', INSTALL_SCRIPT],
] as const;

const nodesIn = (path: string): readonly ExistingNode[] =>
  readdirSync(path).flatMap((host) => {
    const file = join(path, host, CONFIG_FILE);
    if (!existsSync(file)) return [];
    const settings = parseFile(file, readTextFile, file);
    if (Object.keys(settings).length === 0)
      throw new ConfigError(`${file} has no settings: copy it back from that host`);
    return { host, id: String(settings['node_id']), config: readTextFile(file) };
  });

/** Undefined unless `certs` is the CA's directory of `rollcall init`, and that has the node. */
export function hostDirectoryOf(certs: string, id: string): string | undefined {
  const path = join(certs, '..');
  if (basename(certs) !== CERTS_DIRECTORY || !existsSync(join(path, SETTINGS_FILE)))
    return undefined;
  const node = nodesIn(path).find((one) => one.id === id);
  return node && join(path, node.host);
}

function certificateFiles(certs: string, id: string): readonly string[] {
  const { certificate, key } = certificatePaths(certs, id);
  return [certificatePaths(certs, CA_NAME).certificate, certificate, key];
}

export function copyCertificates(certs: string, id: string, hostDirectory: string): void {
  for (const file of certificateFiles(certs, id))
    copyFileSync(file, regularFilePath(join(hostDirectory, basename(file))));
}

export class ClusterDirectory {
  readonly #path: string;
  readonly #certs: string;
  readonly #context: CliContext;

  /** `path` is absolute. */
  constructor(path: string, context: CliContext) {
    this.#path = path;
    this.#certs = join(path, CERTS_DIRECTORY);
    this.#context = context;
  }

  async create(cluster: string, hosts: readonly string[]): Promise<readonly PlannedNode[]> {
    if (existsSync(this.#path) && readdirSync(this.#path).length > 0) {
      throw new CommandFailed(
        `${this.#path} is not empty: choose another --dir, or use --add for a further node of that cluster`,
        EXIT.failed,
      );
    }
    mkdirSync(this.#certs, { recursive: true, mode: 0o700 });
    await createCaFiles(this.#certs, cluster, CA_DAYS, this.#context);
    await this.#issue('client', OPERATOR, []);
    const nodes = numbered(hosts, 0);
    for (const node of nodes) await this.#writeHost(node, configOf(cluster, node, nodes));
    writeNew(join(this.#path, SETTINGS_FILE), operatorSettings(this.#path, nodes));
    writeNew(join(this.#path, BALANCER_FILE), balancerOf(nodes));
    return nodes;
  }

  async add(hosts: readonly string[]): Promise<readonly PlannedNode[]> {
    const members = existsSync(this.#certs) ? nodesIn(this.#path) : [];
    if (members.length === 0) {
      throw new CommandFailed(
        `${this.#path} has no cluster: pass the directory that rollcall init wrote with --dir`,
        EXIT.failed,
      );
    }
    const taken = hosts.map((host) => join(this.#path, host)).find((path) => existsSync(path));
    if (taken !== undefined) {
      throw new CommandFailed(
        `${taken} already exists: install it again on that host`,
        EXIT.failed,
      );
    }
    // The certificate of a removed node stays, so its id is not used again.
    const used = readdirSync(this.#certs).map((file) => Number(/^n(\d+)\./.exec(file)?.[1] ?? 0));
    const nodes = numbered(hosts, Math.max(...used));
    for (const node of nodes) {
      const { text, source, differing } = addedConfig(node, members);
      await this.#writeHost(node, text);
      const warning = `warning: the hosts differ in ${differing.join(', ')}: check ${node.host}/${CONFIG_FILE}, which has the settings of ${source}`;
      if (differing.length > 0) this.#context.warn(printable(warning));
    }
    return nodes;
  }

  /** Writes the current unit, script and certificates. A file that differs is kept as NAME.old. */
  update(hosts: readonly string[]): readonly string[] {
    const nodes = existsSync(this.#certs) ? nodesIn(this.#path) : [];
    const files = hosts.flatMap((host) => {
      const id = nodes.find((node) => node.host === host)?.id;
      if (id === undefined)
        throw new CommandFailed(`${this.#path} has no host ${host}: check --dir`, EXIT.failed);
      const certificates = certificateFiles(this.#certs, id)
        .filter((file) => existsSync(file))
        .map((file) => [basename(file), readFileSync(file, 'utf8')] as const);
      return [...SERVICE_FILES, ...certificates].map(([name, text]) => ({
        path: regularFilePath(join(this.#path, host, name)),
        text,
        mode: name.endsWith('.key') ? 0o600 : PUBLIC_MODE,
      }));
    });
    return files.flatMap(({ path, text, mode }) => {
      const exists = existsSync(path);
      if (exists && readFileSync(path, 'utf8') === text) return [];
      if (exists) renameSync(path, regularFilePath(`${path}.old`));
      writeNew(path, text, mode);
      return `Wrote ${path}${exists ? `, and kept the previous one as ${basename(path)}.old` : ''}.`;
    });
  }

  async #issue(kind: 'node' | 'client', name: string, hosts: readonly string[]): Promise<void> {
    const issuer = readCa(this.#certs);
    const subject = { cluster: clusterOf(issuer.certificate) ?? DEFAULT_CLUSTER, kind, name };
    await createLeafFiles(
      { directory: this.#certs, issuer, subject, hosts, days: LEAF_DAYS, replace: false },
      this.#context,
    );
  }

  async #writeHost(node: PlannedNode, config: string): Promise<void> {
    await this.#issue('node', node.id, nodeHosts(node.id, [node.host]));
    const directory = join(this.#path, node.host);
    mkdirSync(directory, { mode: 0o700 });
    copyCertificates(this.#certs, node.id, directory);
    writeNew(join(directory, CONFIG_FILE), config);
    for (const [name, text] of SERVICE_FILES) writeNew(join(directory, name), text);
  }
}
