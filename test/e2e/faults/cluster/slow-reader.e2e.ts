// npm run suite -- slow-reader: measures the cost to a node of watchers that stop reading for a
// minute at 500 changes/s. One follower serves the watchers and the other is the control; a second
// run swaps them. When the watchers resume, they must reach the latest state by merged messages.
import { readFileSync } from 'node:fs';
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import { setTimeout as delay } from 'node:timers/promises';
import protobuf from 'protobufjs';
import { expect, onTestFinished } from 'vitest';
import { type GrpcConnection, openConnection } from '../../../bench/load/grpc-connection.ts';
import { instanceValue } from '../../../bench/targets/payload.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { until } from '../../../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../../../support/process-cluster.ts';
import { scenario } from '../../../support/scenario.ts';

const readerCount = 64;
const instanceCount = 500;
const changesPerSecond = 500;
const warmUpSeconds = 15;
const stalledSeconds = 60;
const allowedKibPerReader = 1024;
/**
 * V8 enlarges the young generation in steps of up to 50 MiB, also without watchers. A
 * step on only one of the two followers would outweigh or hide the cost of all watchers.
 */
const nodeFlags = ['--min-semi-space-size=16', '--max-semi-space-size=16'];

const { Watch } = clientConstructors().Registry.service;
type Changes = ReturnType<typeof Watch.responseDeserialize>['changes'];

/** Registers the instances in turn at a steady rate, with increasing weights. */
class Writer {
  readonly #connection: GrpcConnection;
  /** The last acknowledged weight of each instance. */
  readonly weights = new Map<string, number>();
  acknowledged = 0;
  errors = 0;
  #sequence = 0;
  #stopped = false;
  readonly #running: Promise<void>;

  constructor(address: string) {
    this.#connection = openConnection(address);
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  close(): void {
    this.#stopped = true;
    this.#connection.close();
  }

  async #run(): Promise<void> {
    const startMs = performance.now();
    const pending = new Set<Promise<void>>();
    while (!this.#stopped) {
      const due = ((performance.now() - startMs) / 1000) * changesPerSecond;
      while (this.#sequence < due && pending.size < instanceCount) {
        const write = this.#write(this.#sequence++).finally(() => pending.delete(write));
        pending.add(write);
      }
      await delay(10);
    }
    await Promise.all(pending);
  }

  async #write(sequence: number): Promise<void> {
    const id = `slow-${sequence % instanceCount}`;
    const weight = 1 + Math.floor(sequence / instanceCount);
    const weightField = protobuf.Writer.create().uint32(0x60).uint32(weight).finish();
    const instance = Buffer.concat([instanceValue('slow', id), weightField]);
    const request = protobuf.Writer.create().uint32(0x0a).bytes(instance).finish();
    try {
      await this.#connection.unary('/rollcall.v1.Registry/Register', request);
      this.acknowledged += 1;
      this.weights.set(id, weight);
    } catch {
      this.errors += 1;
    }
  }
}

/** A WatchResponse of which only the revision is decoded. */
const RevisionOnly = new protobuf.Type('RevisionOnly').add(
  new protobuf.Field('revision', 1, 'uint64'),
);

/**
 * A watch on its own connection that consumes no data until `read` is called. It decodes changes
 * only on request, so that the time to catch up is the node's and not that of the decoder.
 */
class StallingReader {
  readonly #encoded: Buffer[] = [];
  readonly #session: ClientHttp2Session;
  readonly #stream: ClientHttp2Stream;
  #pending = Buffer.alloc(0);
  failed = false;

  constructor(address: string) {
    this.#session = connect(`http://${address}`);
    this.#session.on('error', () => (this.failed = true));
    this.#stream = this.#session.request({
      ':method': 'POST',
      ':path': Watch.path,
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    this.#stream.on('error', () => (this.failed = true));
    const request = Watch.requestSerialize({ selector: { services: ['slow'] } });
    const head = Buffer.alloc(5);
    head.writeUInt32BE(request.length, 1);
    this.#stream.write(Buffer.concat([head, request]));
  }

  read(): void {
    this.#stream.on('data', (bytes: Buffer) => {
      this.#pending = Buffer.concat([this.#pending, bytes]);
      while (this.#pending.length >= 5) {
        const end = 5 + this.#pending.readUInt32BE(1);
        if (this.#pending.length < end) return;
        this.#encoded.push(this.#pending.subarray(5, end));
        this.#pending = this.#pending.subarray(end);
      }
    });
  }

  get revision(): number {
    const last = RevisionOnly.decode(this.#encoded.at(-1) ?? Buffer.alloc(0));
    return Number(last.toJSON()['revision'] ?? 0);
  }

  changes(): Changes {
    return this.#encoded.flatMap((message) => Watch.responseDeserialize(message).changes);
  }

  close(): void {
    this.#session.destroy();
  }
}

function rssKib(node: ProcessNode): number {
  const status = readFileSync(`/proc/${node.pid}/status`, 'utf8');
  return Number(defined(/VmRSS:\s+(\d+) kB/.exec(status)?.[1], 'VmRSS in /proc'));
}

/** The median resident memory of each node over five seconds, to smooth out garbage collection. */
async function memoryOf(nodes: readonly ProcessNode[]): Promise<readonly number[]> {
  const samples: (readonly number[])[] = [];
  for (let count = 0; count < 25; count++) {
    samples.push(nodes.map(rssKib));
    await delay(200);
  }
  return nodes.map((_, position) => {
    const sorted = samples.map((sample) => sample[position] ?? 0).toSorted((a, b) => a - b);
    return defined(sorted[Math.floor(sorted.length / 2)], 'a median of samples');
  });
}

/**
 * Whether the watcher has the latest state and was spared most of the `writes`. A merged message
 * covers a bounded number of changes (docs/design/watches-and-drains.md), so an instance appears once in each of a few.
 */
function hasMergedBacklog(
  reader: StallingReader,
  weights: ReadonlyMap<string, number>,
  writes: number,
): boolean {
  const changes = reader.changes();
  const seen = new Map(changes.map(({ instance }) => [instance?.instance_id, instance?.weight]));
  const isLatest = [...weights].every(([id, weight]) => seen.get(id) === weight);
  return isLatest && changes.length < writes / 5;
}

/** Runs for one minute with stalled watchers on `loaded` and none on `control`. */
async function run(writer: Writer, loaded: ProcessNode, control: ProcessNode): Promise<string> {
  const before = await memoryOf([loaded, control]);
  const readers = Array.from(
    { length: readerCount },
    () => new StallingReader(loaded.clientAddress),
  );
  onTestFinished(() => readers.forEach((reader) => reader.close()));
  const { acknowledged } = writer;
  const startMs = performance.now();
  await until('the watches', async () => Number((await loaded.status()).watches) === readerCount);
  await delay(stalledSeconds * 1000 - 5000);
  const after = await memoryOf([loaded, control]);
  const rate = ((writer.acknowledged - acknowledged) * 1000) / (performance.now() - startMs);
  const [grown = 0, grownControl = 0] = after.map((kib, at) => kib - (before[at] ?? 0));
  const perReader = (grown - grownControl) / readerCount;
  expect.soft(perReader, 'KiB per stalled watcher').toBeLessThan(allowedKibPerReader);
  expect.soft(rate, 'writes per second').toBeGreaterThan(0.9 * changesPerSecond);
  // Stop writing while the watchers catch up, so that the latest state is well defined.
  await writer.stop();
  const last = Number((await loaded.status()).revision);
  const resumedMs = performance.now();
  for (const reader of readers) reader.read();
  const caughtUp = (): boolean => readers.every(({ revision }) => revision === last);
  await until('the backlog', caughtUp, 20_000);
  const tookMs = performance.now() - resumedMs;
  const writes = writer.acknowledged - acknowledged;
  const exact = readers.filter((reader) => hasMergedBacklog(reader, writer.weights, writes)).length;
  const received = readers[0]?.changes().length;
  const alive = readers.filter((reader) => !reader.failed).length;
  expect.soft(alive, 'streams still open').toBe(readerCount);
  expect.soft(exact, 'watchers that reached the latest state by merged messages').toBe(readerCount);
  expect.soft(writer.errors, 'failed writes').toBe(0);
  return [
    `${loaded.id} grew by ${grown} KiB and ${control.id} by ${grownControl} KiB: ${perReader.toFixed(0)} KiB per stalled watcher at ${rate.toFixed(0)} writes/s`,
    `caught up in ${tookMs.toFixed(0)} ms, with ${received} changes for ${writes} writes`,
  ].join('; ');
}

// Each run gets a new cluster, because memory that grew in an earlier run would hide growth.
for (const [position, ordinal] of ['first', 'second'].entries()) {
  scenario(`stalled watchers on the ${ordinal} follower`, async () => {
    const cluster = await ProcessCluster.start({ nodeFlags });
    onTestFinished(() => cluster.stop());
    const leader = await cluster.waitForLeader();
    const followers = cluster.nodes.filter((node) => node !== leader);
    const loaded = defined(followers[position], 'a follower');
    const control = defined(followers[1 - position], 'the other follower');
    const writer = new Writer(leader.clientAddress);
    onTestFinished(() => writer.close());
    await delay(warmUpSeconds * 1000);
    return run(writer, loaded, control);
  });
}
