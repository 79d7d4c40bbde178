// The directory of `rollcall init`: the CA, the operator's settings, and a subdirectory per host.
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { yamlLibrary } from '../../../shared/input/yaml-library.ts';
import { DEFAULT_CLUSTER } from '../../../shared/config/address-lists.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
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
function writeNew(path: string, text: string): void {
  writeFileSync(path, text, { flag: 'wx', mode: PUBLIC_MODE });
  chmodSync(path, PUBLIC_MODE);
}

const numbered = (hosts: readonly string[], after: number): readonly PlannedNode[] =>
  hosts.map((host, at) => ({ host, id: `n${after + at + 1}` }));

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
    for (const node of nodes) await this.#writeHost(node, nodes);
    writeNew(join(this.#path, SETTINGS_FILE), operatorSettings(this.#path, nodes));
    writeNew(join(this.#path, BALANCER_FILE), balancerOf(nodes));
    return nodes;
  }

  async add(hosts: readonly string[]): Promise<readonly PlannedNode[]> {
    const members = existsSync(this.#certs) ? this.#nodes() : [];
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
    for (const node of nodes) await this.#writeHost(node, members);
    return nodes;
  }

  #nodes(): readonly PlannedNode[] {
    return readdirSync(this.#path).flatMap((host) => {
      const file = join(this.#path, host, CONFIG_FILE);
      if (!existsSync(file)) return [];
      const settings = yamlLibrary().parse(readFileSync(file, 'utf8')) as { node_id: string };
      return { host, id: settings.node_id };
    });
  }

  /** Returns the cluster id. */
  async #issue(kind: 'node' | 'client', name: string, hosts: readonly string[]): Promise<string> {
    const issuer = readCa(this.#certs);
    const subject = { cluster: clusterOf(issuer.certificate) ?? DEFAULT_CLUSTER, kind, name };
    await createLeafFiles(
      { directory: this.#certs, issuer, subject, hosts, days: LEAF_DAYS, replace: false },
      this.#context,
    );
    return subject.cluster;
  }

  async #writeHost(node: PlannedNode, members: readonly PlannedNode[]): Promise<void> {
    const cluster = await this.#issue('node', node.id, nodeHosts(node.id, [node.host]));
    const directory = join(this.#path, node.host);
    mkdirSync(directory, { mode: 0o700 });
    const { certificate, key } = certificatePaths(this.#certs, node.id);
    for (const file of [certificatePaths(this.#certs, CA_NAME).certificate, certificate, key])
      copyFileSync(file, join(directory, basename(file)));
    writeNew(join(directory, CONFIG_FILE), configOf(cluster, node, members));
    writeNew(join(directory, 'rollcall.service'), SYSTEMD_UNIT);
    writeNew(join(directory, 'install.sh'), INSTALL_SCRIPT);
  }
}
