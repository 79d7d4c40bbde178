// Tests the first start with the commands of docs/operations/compose.md: the image, the time
// from `up` to the first write, cluster health and container confinement.
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { WriteRecord } from '../../../support/checkers/history.ts';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { registryClient, rpc } from '../../../support/grpc-client.ts';
import { monotonicMs } from '../../../support/monotonic-clock.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { ComposeCluster, ComposeNode } from './compose-cluster.ts';
import { images, withTestImages } from './images.ts';
import type { Trial } from './trial.ts';

/** From `up` with a built image to the first acknowledged write, on a busy machine. */
const firstWriteLimitMs = 30_000;

export const containerCommands = (part: string): string =>
  withTestImages(commandsOf('containers', part));

const mebibytes = (bytes: number): number => Math.round(bytes / 1024 / 1024);

export async function buildImage({ cluster, print, metrics }: Trial): Promise<void> {
  const beganMs = performance.now();
  await cluster.run(containerCommands('build'));
  const base = process.env['ROLLCALL_BASE_IMAGE'] ?? 'node:26-bookworm-slim';
  const size = async (image: string): Promise<number> =>
    mebibytes(Number(await cluster.docker('image', 'inspect', '-f', '{{.Size}}', image)));
  const [total, baseSize] = [await size(images.local), await size(base)];
  metrics.set('imageMebibytes', total);
  metrics.set('imageAboveBaseMebibytes', total - baseSize);
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(0);
  print(`image built in ${seconds} s: ${total} MiB, ${total - baseSize} MiB of it above ${base}`);
}

/** Retries until the write is acknowledged. */
async function firstWrite({ endpoints, logTails }: ComposeCluster): Promise<WriteRecord> {
  const invokedAtMs = monotonicMs();
  const instance = {
    service_name: 'service-0',
    instance_id: 'first',
    host: '127.0.0.1',
    port: 1,
    ttl_ms: 3_600_000,
    metadata: { mark: 'first-m0' },
  };
  const clients = endpoints.map(registryClient);
  let position = 0;
  let revision = 0;
  try {
    await pollUntil(
      async () => {
        const client = defined(clients[position++ % clients.length], 'a client');
        const response = await rpc(client, 'register', { instance, request_id: 'first-m0' }, 2000);
        revision = Number(response.revision);
        return true;
      },
      { what: 'the first acknowledged write', timeoutMs: 60_000, explain: logTails },
    );
  } finally {
    for (const client of clients) client.close();
  }
  return {
    kind: 'register',
    instanceId: instance.instance_id,
    mark: instance.metadata.mark,
    invokedAtMs,
    returnedAtMs: monotonicMs(),
    outcome: 'acknowledged',
    revision,
    changed: true,
  };
}

export async function firstStart({ cluster, print, metrics }: Trial): Promise<WriteRecord> {
  const beganMs = monotonicMs();
  const [write, printed] = await Promise.all([
    firstWrite(cluster),
    cluster.run(containerCommands('start')),
  ]);
  const tookMs = Math.round(write.returnedAtMs - beganMs);
  metrics.set('firstWriteMs', tookMs);
  print(`first write acknowledged ${tookMs} ms after \`up\` (limit ${firstWriteLimitMs})`);
  if (tookMs > firstWriteLimitMs) throw new Error('the first write took too long');
  for (const { id } of cluster.nodes) {
    if (!new RegExp(`^${id} +127`, 'm').test(printed)) throw new Error(`no ${id} in:\n${printed}`);
  }
  const members = await cluster.run(containerCommands('members'));
  if ((members.match(/ yes /g) ?? []).length !== 3) throw new Error(`not three:\n${members}`);
  await untilHealthy(cluster);
  const seconds = ((monotonicMs() - beganMs) / 1000).toFixed(0);
  print(`Docker reports all three containers healthy after ${seconds} s`);
  for (const node of cluster.nodes) await expectConfined(node, cluster);
  print('non-root, read-only except the volume and /tmp, resource limits, loopback only');
  for (const { httpAddress } of cluster.nodes) {
    const response = await fetch(`http://${httpAddress}/v1/instances/${write.instanceId}`);
    if (!response.ok)
      throw new Error(`${httpAddress} returned ${response.status} for the first write`);
  }
  for (const port of [7403, 7413, 7423]) {
    const services = await (await fetch(`http://127.0.0.1:${port}/v1/catalog/services`)).text();
    if (!services.includes('service-0')) throw new Error(`Consul API on ${port}: ${services}`);
  }
  print('the first write is read over HTTP and the Consul API on every node');
  return write;
}

export async function untilHealthy({ nodes, logTails }: ComposeCluster): Promise<void> {
  await pollUntil(
    async () => {
      const states = await Promise.all(
        nodes.map((node) => node.inspect('{{.State.Health.Status}}')),
      );
      return states.every((state) => state === 'healthy');
    },
    // The engine checks every 15 s, and on a busy machine some checks time out.
    { what: 'three healthy containers', timeoutMs: 180_000, everyMs: 500, explain: logTails },
  );
}

/** Verifies the confinement both in the engine's configuration and from inside the container. */
async function expectConfined(node: ComposeNode, cluster: ComposeCluster): Promise<void> {
  const config = await node.inspect(
    '{{.Config.User}} {{.HostConfig.ReadonlyRootfs}} {{.HostConfig.Memory}} {{.HostConfig.NanoCpus}} {{.HostConfig.PidsLimit}} {{.HostConfig.RestartPolicy.Name}} {{json .HostConfig.PortBindings}}',
  );
  if (!/^node true [1-9]\d* [1-9]\d* [1-9]\d* unless-stopped /.test(config)) {
    throw new Error(`${node.id}: user, read-only, memory, cpus, pids, restart: ${config}`);
  }
  const published = [...config.matchAll(/"(\d+\/\w+)":\[{"HostIp":"([^"]*)"/g)];
  const hosts = new Set(published.map(([, , host]) => host));
  // gRPC, HTTP, Consul, and DNS over UDP and TCP; never the peer port.
  if (published.length !== 5 || [...hosts].join() !== '127.0.0.1') {
    const bindings = published.map(([, port, host]) => `${host}:${port}`);
    throw new Error(`${node.id} is published on ${bindings.join(', ')}`);
  }
  const script =
    'for d in / /tmp /opt/rollcall /etc/rollcall /var/lib/rollcall; do touch $d/.probe 2>/dev/null && { rm $d/.probe; echo $d; }; done; true';
  const writable = await cluster.docker('exec', await node.container(), 'sh', '-c', script);
  if (writable.trim() !== '/tmp\n/var/lib/rollcall') {
    throw new Error(`${node.id} may write to ${writable.trim().split('\n').join(', ')}`);
  }
}
