// Opens a testbed with all capabilities that the host supports, and ensures its cleanup.
import { mkdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { freePorts } from '../../free-ports.ts';
import { serverCommand } from '../../process-cluster.ts';
import type { Capability, Testbed, TestbedNode, TestbedSettings } from './testbed.ts';
import { abandonedClaims, type Claim, claimVariable, makeClaim } from './claim.ts';
import { ControlPage, preloadPrefix } from './control-page.ts';
import { HostedNode } from './hosted-node.ts';
import { createClock, fixedClock } from './node-clock.ts';
import { createDisk, makeDataDir, Volume } from './node-disk.ts';
import { type Host, faultlessNetwork } from './peer-network.ts';
import { disksOf, sweep } from './sweep.ts';
import { prepareTools, type Toolbox } from './toolbox.ts';
import { onProcessExit } from './process-exit.ts';

/**
 * Nodes are named n1, n2 and so on, and are not started. A process may have one testbed at a time.
 * The disks in `<directory>/disks` are removed on close; the logs, `<directory>/<id>.log`, stay.
 */
export async function openTestbed(settings: TestbedSettings): Promise<Testbed> {
  for (const abandoned of abandonedClaims()) sweep(abandoned);
  const directory = resolve(settings.directory);
  mkdirSync(directory, { recursive: true });
  const claim = makeClaim(directory);
  let testbed: HostTestbed | undefined;
  const release = onProcessExit(() => {
    // Without /proc, the sweep finds no processes.
    for (const node of testbed?.nodes ?? []) if (node.running) node.signal('SIGKILL');
    sweep(claim);
  });
  try {
    mkdirSync(disksOf(claim));
    const tools = await prepareTools(claim, settings.partitionsOnly);
    testbed = new HostTestbed({ ...settings, directory }, claim, tools, release);
    await testbed.bootstrap();
    return testbed;
  } catch (error) {
    release();
    throw error;
  }
}

/** The clients run on the bridge, which has the first address of the subnet. */
const clientRangeOf = (host: Host | undefined): string =>
  `${(host?.ip ?? '127.0.0.1').replace(/\d+$/, '1')}/32`;

/** A node's location and resources. */
interface NodeSlot {
  readonly id: string;
  readonly dataDir: string;
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
  readonly dnsAddress: string;
  readonly host: Host | undefined;
  readonly volume: Volume | undefined;
  readonly page: ControlPage | undefined;
}

class HostTestbed implements Testbed {
  readonly #settings: TestbedSettings;
  readonly #claim: Claim;
  readonly #tools: Toolbox;
  readonly #release: () => void;
  readonly #nodes: HostedNode[] = [];
  readonly #slots = new Map<TestbedNode, NodeSlot>();

  constructor(settings: TestbedSettings, claim: Claim, tools: Toolbox, release: () => void) {
    this.#settings = settings;
    this.#claim = claim;
    this.#tools = tools;
    this.#release = release;
  }

  get missing(): ReadonlyMap<Capability, string> {
    return this.#tools.missing;
  }

  get nodes(): readonly TestbedNode[] {
    return this.#nodes;
  }

  get endpoints(): readonly string[] {
    return this.#nodes.map(({ clientAddress }) => clientAddress);
  }

  get httpAddresses(): readonly string[] {
    return this.#nodes.map((node) => this.#slotOf(node).httpAddress);
  }

  get resolvers(): Readonly<Record<string, string>> {
    return Object.fromEntries(this.#nodes.map((node) => [node.id, this.#slotOf(node).dnsAddress]));
  }

  /** Creates the initial members. */
  async bootstrap(): Promise<void> {
    const ids = Array.from({ length: this.#settings.nodes }, (_, position) => `n${position + 1}`);
    const slots = await Promise.all(ids.map((id) => this.#allocate(id)));
    const members = slots.map(({ id, peerAddress }) => `${id}=${peerAddress}`).join(',');
    for (const slot of slots) this.#createNode(slot, ['--initial-members', members]);
  }

  async addNode(id: string): Promise<TestbedNode> {
    if (this.#nodes.some((node) => node.id === id)) throw new Error(`there is a node ${id}`);
    const members = this.endpoints.join(',');
    return this.#createNode(await this.#allocate(id), ['--join', members]);
  }

  async replaceNode(node: TestbedNode): Promise<TestbedNode> {
    const slot = this.#slotOf(node);
    await node.kill();
    await node.disk.wipe();
    const position = this.#unlist(node);
    const fresh = this.#createNode(slot, ['--join', this.endpoints.join(',')]);
    this.#nodes.splice(position, 0, ...this.#nodes.splice(-1));
    return fresh;
  }

  async removeNode(node: TestbedNode): Promise<void> {
    const { host, volume, page } = this.#slotOf(node);
    this.#unlist(node);
    await node.kill();
    await volume?.remove();
    page?.close();
    rmSync(this.#dirOf(node.id), { recursive: true });
    await host?.remove();
  }

  #slotOf(node: TestbedNode): NodeSlot {
    const slot = this.#slots.get(node);
    if (slot === undefined) throw new Error(`${node.id} is not in this testbed`);
    return slot;
  }

  /** Removes the node from the list and returns its index. */
  #unlist(node: TestbedNode): number {
    const position = this.#nodes.findIndex((candidate) => candidate === node);
    this.#nodes.splice(position, 1);
    this.#slots.delete(node);
    return position;
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#nodes.map((node) => node.kill()));
    for (const { page } of this.#slots.values()) page?.close();
    this.#slots.clear();
    this.#release();
  }

  #dirOf(id: string): string {
    return join(disksOf(this.#claim), id);
  }

  async #allocate(id: string): Promise<NodeSlot> {
    const { peers, powerCut, library } = this.#tools;
    const host = await peers?.addHost(id);
    const dir = this.#dirOf(id);
    mkdirSync(dir);
    const disk = join(dir, 'disk');
    const volume = powerCut === undefined ? undefined : await Volume.create(disk, powerCut);
    const page = library === undefined ? undefined : new ControlPage(join(dir, 'control'));
    const dataDir = join(disk, 'data');
    makeDataDir(dataDir);
    const ports = host === undefined ? await freePorts(4) : [7400, 7401, 7402, 7453];
    const [clientAddress = '', peerAddress = '', httpAddress = '', dnsAddress = ''] = ports.map(
      (port) => `${host?.ip ?? '127.0.0.1'}:${port}`,
    );
    const addresses = { clientAddress, peerAddress, httpAddress, dnsAddress };
    return { id, dataDir, ...addresses, host, volume, page };
  }

  #createNode(slot: NodeSlot, flags: readonly string[]): HostedNode {
    const reason = (capability: Capability): string => this.missing.get(capability) ?? '';
    const { id, dataDir, clientAddress, peerAddress, host, volume, page } = slot;
    const reasons = { power: reason('power'), slowDisk: reason('slowDisk') };
    const node = new HostedNode({
      id,
      dataDir,
      clientAddress,
      peerAddress,
      logFile: join(this.#settings.directory, `${id}.log`),
      command: this.#command(slot, flags),
      environment: {
        ...this.#settings.environment,
        ...this.#settings.ownEnvironment?.(id),
        // Only the clients' instances exist. The other addresses are made up.
        ROLLCALL_CHECK_TARGETS: clientRangeOf(host),
        [claimVariable]: this.#claim.token,
      },
      controls: (owner) => ({
        network: host?.network ?? faultlessNetwork(reason('network')),
        disk: createDisk({ node: owner, volume, page, reasons }),
        clock: page === undefined ? fixedClock(reason('wallClock')) : createClock(owner, page),
      }),
      beforeStart: () => {
        page?.write('syncDelayUs', 0);
        page?.write('failsWrites', 0);
      },
    });
    this.#nodes.push(node);
    this.#slots.set(node, slot);
    return node;
  }

  #command(slot: NodeSlot, flags: readonly string[]): readonly string[] {
    const { host, page, httpAddress, dnsAddress } = slot;
    const { dieWithParent, library } = this.#tools;
    const control = library === undefined || page === undefined ? [] : preloadPrefix(library, page);
    // From the node's point of view, the testbed's clients are remote.
    const server = [...serverCommand(slot, this.#settings.main), '--allow-remote-admin'];
    const listeners = ['--listen-http', httpAddress, '--listen-dns', dnsAddress];
    const tls = this.#settings.certificates?.serverFlags(slot.id, host && [host.ip]) ?? [];
    return [
      ...(host?.enter ?? []),
      ...dieWithParent,
      ...control,
      ...server,
      ...listeners,
      ...tls,
      ...flags,
    ];
  }
}
