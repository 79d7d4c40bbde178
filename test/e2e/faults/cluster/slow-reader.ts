// npm run suite -- slow-reader: measures the cost to a node of watchers that stop reading for a
// minute at 500 changes/s. One follower serves the watchers and the other is the control; a second
// run swaps them. When the watchers resume, they must reach the latest state by merged messages.
import { readFileSync } from 'node:fs';
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import { setTimeout as delay } from 'node:timers/promises';
import protobuf from 'protobufjs';
import { type GrpcConnection, openConnection } from '../../../../bench/load/grpc-connection.ts';
import { instanceValue } from '../../../../bench/targets/payload.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { until } from '../../../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../../../support/process-cluster.ts';

const readerCount = 64;
const instanceCount = 500;
const changesPerSecond = 500;
const warmUpSeconds = 15;
const stalledSeconds = 60;
const allowedKibPerReader = 1024;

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
  #running: Promise<void> = Promise.resolve();

  constructor(address: string) {
    this.#connection = openConnection(address);
  }

  start(): void {
    this.#stopped = false;
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  close(): void {
    this.#connection.close();
  }

  async #run(): Promise<void> {
    const startMs = performance.now();
    const first = this.#sequence;
    const pending = new Set<Promise<void>>();
    while (!this.#stopped) {
      const due = first + ((performance.now() - startMs) / 1000) * changesPerSecond;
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

let passed = 0;
let failed = 0;
function check(what: string, ok: boolean, detail: string): void {
  if (ok) passed += 1;
  else failed += 1;
  process.stdout.write(`${ok ? 'ok  ' : 'FAIL'} ${what}: ${detail}\n`);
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
 * covers a bounded number of changes (ADR 0009), so an instance appears once in each of a few.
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
async function run(writer: Writer, loaded: ProcessNode, control: ProcessNode): Promise<void> {
  const before = await memoryOf([loaded, control]);
  const readers = Array.from(
    { length: readerCount },
    () => new StallingReader(loaded.clientAddress),
  );
  const { acknowledged } = writer;
  const startMs = performance.now();
  await until('the watches', async () => Number((await loaded.status()).watches) === readerCount);
  await delay(stalledSeconds * 1000 - 5000);
  const after = await memoryOf([loaded, control]);
  const rate = ((writer.acknowledged - acknowledged) * 1000) / (performance.now() - startMs);
  const [grown = 0, grownControl = 0] = after.map((kib, at) => kib - (before[at] ?? 0));
  const perReader = (grown - grownControl) / readerCount;
  process.stdout.write(
    `${loaded.id} with ${readerCount} stalled watchers grew by ${grown} KiB, ${control.id} without by ${grownControl} KiB\n`,
  );
  const allowed = `limit ${allowedKibPerReader} KiB`;
  check(
    'memory per stalled watcher',
    perReader < allowedKibPerReader,
    `${perReader.toFixed(0)} KiB, ${allowed}`,
  );
  check('write rate', rate > 0.9 * changesPerSecond, `${rate.toFixed(0)}/s`);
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
  check('streams still open', alive === readerCount, `${alive} of ${readerCount}`);
  check(
    'reached the latest state by merged messages',
    exact === readerCount,
    `${exact} of ${readerCount} in ${tookMs.toFixed(0)} ms, with ${received} changes for ${writes} writes`,
  );
  for (const reader of readers) reader.close();
}

/** Each run gets a new cluster, because memory that grew in an earlier run would hide growth. */
async function runOnNewCluster(loadedPosition: 0 | 1): Promise<void> {
  const cluster = await ProcessCluster.start();
  try {
    const leader = await cluster.waitForLeader();
    const followers = cluster.nodes.filter((node) => node !== leader);
    const loaded = defined(followers[loadedPosition], 'a follower');
    const control = defined(followers[1 - loadedPosition], 'the other follower');
    const writer = new Writer(leader.clientAddress);
    writer.start();
    await delay(warmUpSeconds * 1000);
    await run(writer, loaded, control);
    check(
      'failed writes',
      writer.errors === 0,
      `${writer.errors} of ${writer.acknowledged + writer.errors}`,
    );
    writer.close();
  } finally {
    await cluster.stop();
  }
}

await runOnNewCluster(0);
await runOnNewCluster(1);
process.stdout.write(`${passed} passed, ${failed} failed\n`);
process.exitCode = failed === 0 ? 0 : 1;
