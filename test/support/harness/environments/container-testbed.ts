// A testbed backed by docker-compose.cluster.yml: three containers with a restart policy, one
// network and two images. Clients run on the host and use the compose file's published ports.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { ComposeCluster, addressesInUse } from '../../../e2e/operations/compose/compose-cluster.ts';
import { findEngine } from '../../../e2e/operations/compose/engine.ts';
import { buildImage } from '../../../e2e/operations/compose/first-start.ts';
import { images, removeImages } from '../../../e2e/operations/compose/images.ts';
import type { Capability, Testbed, TestbedNode, TestbedSettings, NodeRelease } from './testbed.ts';
import { ContainerEvents } from './container-events.ts';
import { ContainerNode } from './container-node.ts';
import { abandonedProjects, projectOf, sweepProject } from './container-sweep.ts';
import { onProcessExit } from './process-exit.ts';

const members = 3;
const peerPorts = [7401, 7411, 7421];
const httpPorts = [7402, 7412, 7422];
const resolvers = { n1: '127.0.0.1:7453', n2: '127.0.0.1:7463', n3: '127.0.0.1:7473' };

/** The second release's image differs from the first only by a label, and thus by its id. */
const nextDockerfile = (image: string): string => `FROM ${image}\nLABEL rollcall.release=next\n`;

/** The capabilities that containers lack, each with the reason. */
export const missingInContainers: ReadonlyMap<Capability, string> = new Map([
  ['network', 'a container can only be disconnected entirely'],
  ['distance', 'a container can only be disconnected entirely'],
  ['power', 'container volumes are host directories'],
  ['slowDisk', 'the image has no preload library'],
  ['wallClock', 'the image has no preload library'],
  ['absence', 'the restart policy restarts dead nodes at once'],
  ['members', 'the compose file has three nodes'],
  ['checks', 'containers cannot reach clients on the host loopback'],
]);

/**
 * Returns why containers are unavailable and how to fix that, or undefined if they are available.
 */
export function whyNoContainers(): string | undefined {
  const engine = findEngine();
  if (engine.kind === 'none') return engine.reason;
  if (process.platform !== 'linux' || process.getuid?.() !== 0) {
    return 'signalling container processes directly from the host requires Linux and root';
  }
  return undefined;
}

/**
 * Builds both images and resolves once the nodes run. Rejects if there is no container engine or
 * the published ports are in use. Only one such testbed can exist per process and host. The node
 * logs, `<directory>/<id>.log`, are kept.
 */
export async function openContainerTestbed(settings: TestbedSettings): Promise<Testbed> {
  const engine = findEngine();
  if (engine.kind === 'none') throw new Error(engine.reason);
  if (settings.nodes !== members) throw new Error(`the compose file has ${members} nodes`);
  for (const abandoned of abandonedProjects()) sweepProject(abandoned);
  const directory = resolve(settings.directory);
  mkdirSync(directory, { recursive: true });
  const project = projectOf(process.pid);
  const overrides = [writeOverride(directory, settings.environment)];
  const cluster = new ComposeCluster({ engine, project, image: images.local, overrides });
  const taken = await addressesInUse(cluster.endpoints);
  if (taken.length > 0) {
    throw new Error(`${taken.join(', ')} in use: stop the listener, such as \`rollcall dev\``);
  }
  const release = onProcessExit(() => {
    sweepProject(project);
    removeImages();
  });
  const testbed = new ContainerTestbed(cluster, directory, release);
  try {
    await testbed.bootstrap();
    return testbed;
  } catch (error) {
    await testbed.close();
    throw error;
  }
}

/** Each container health check starts a process, which costs too much CPU on small hosts. */
const noHealthcheck = { healthcheck: { interval: '24h' } };

/** Writes the run's compose override file. JSON is valid YAML. */
function writeOverride(directory: string, environment: TestbedSettings['environment']): string {
  const path = join(directory, 'compose-addition.json');
  const ids = Array.from({ length: members }, (_, position) => `n${position + 1}`);
  const services = Object.fromEntries(ids.map((id) => [id, { environment, ...noHealthcheck }]));
  writeFileSync(path, JSON.stringify({ services }));
  return path;
}

class ContainerTestbed implements Testbed {
  readonly missing = missingInContainers;
  readonly nodes: readonly ContainerNode[];
  readonly endpoints: readonly string[];
  readonly httpAddresses = httpPorts.map((port) => `127.0.0.1:${port}`);
  readonly resolvers = resolvers;
  readonly #cluster: ComposeCluster;
  readonly #release: () => void;
  #events: ContainerEvents | undefined;

  constructor(cluster: ComposeCluster, directory: string, release: () => void) {
    this.#cluster = cluster;
    this.#release = release;
    this.endpoints = cluster.endpoints;
    const inspect = (container: string, template: string): Promise<string> =>
      cluster.docker('inspect', '-f', template, container);
    this.nodes = cluster.nodes.map((node, position) => {
      const peerAddress = `${node.id}:${peerPorts[position] ?? 0}`;
      const unsupported = 'the nodes are in containers';
      const releaseOf = (owner: ContainerNode): NodeRelease => this.#releaseOf(owner);
      const parts = { node, peerAddress, directory, unsupported, inspect };
      return new ContainerNode({ ...parts, release: releaseOf });
    });
  }

  async bootstrap(): Promise<void> {
    await buildImages(this.#cluster);
    this.#events = new ContainerEvents(this.#cluster.project, (event) => {
      this.nodes.find(({ id }) => id === event.service)?.onEvent(event);
    });
    await this.#cluster.compose('up', '-d');
    await Promise.all(this.nodes.map((node) => node.waitForStart()));
  }

  addNode(): Promise<TestbedNode> {
    return Promise.reject(new Error(missingInContainers.get('members')));
  }

  replaceNode(): Promise<TestbedNode> {
    return Promise.reject(new Error(missingInContainers.get('members')));
  }

  removeNode(): Promise<void> {
    return Promise.reject(new Error(missingInContainers.get('members')));
  }

  async close(): Promise<void> {
    this.#events?.close();
    for (const node of this.nodes) node.close();
    try {
      await this.#cluster.remove();
    } finally {
      this.#release();
    }
  }

  #releaseOf(node: ContainerNode): NodeRelease {
    const query = (template: string): Promise<string> =>
      this.#cluster.docker('inspect', '-f', template, defined(node.container, 'a container'));
    return {
      name: async () => (await query('{{.Config.Image}} {{.Image}}')).trim().slice(0, 48),
      upgrade: async () => {
        const { container } = node;
        const from = (await query('{{.Config.Image}}')).trim();
        this.#cluster.useImage(from === images.local ? images.next : images.local);
        await this.#cluster.compose('up', '-d', '--no-deps', node.id);
        await node.waitForStart(container);
        return node.endedWith;
      },
    };
  }
}

async function buildImages(cluster: ComposeCluster): Promise<void> {
  const metrics = new Map<string, number>();
  await buildImage({ cluster, metrics, seed: 0, print: () => undefined });
  await cluster.run(
    `printf '${nextDockerfile(images.local).replaceAll('\n', '\\n')}' | docker build -q -t ${images.next} -`,
  );
}
