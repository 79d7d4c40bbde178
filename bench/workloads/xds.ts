// xDS fan-out relative to native watches, and the memory of an xDS stream. Every client has its own
// connection, as real ones do.
import protobuf from 'protobufjs/minimal.js';
import { TYPE_URLS } from '../../src/integrations/xds/resource-types.ts';
import { defined } from '../../src/shared/lib/assert.ts';
import {
  type GrpcConnection,
  type MessageStream,
  openConnection,
} from '../load/grpc-connection.ts';
import { residentMegabytes } from '../load/process-memory.ts';
import { publishChanges, watchAll } from '../load/watchers.ts';
import { openXdsStream } from '../load/xds-stream.ts';
import { instanceValue } from '../targets/payload.ts';
import type { Target } from '../targets/target.ts';
import { type Figure, figure, generatorLoadName, type Workload } from './workload.ts';

const INSTANCES = 20;
/** Low enough that one change is delivered before the next. */
const CHANGES_PER_SECOND = 5;
const FIRST_PORT = 10_000;
/** Resident memory grows in steps of megabytes, so the average needs many streams. */
const MEMORY_STREAMS = 6000;

const idOf = (service: string, change: number): string => `${service}-${change % INSTANCES}`;

/** Registers the instance at this port. The last occurrence of a protobuf field counts. */
async function register(to: GrpcConnection, service: string, id: string, port: number) {
  const portField = protobuf.Writer.create().uint32(0x28).uint32(port).finish();
  const instance = Buffer.concat([instanceValue(service, id), portField]);
  const request = protobuf.Writer.create().uint32(0x0a).bytes(instance).finish();
  await to.unary('/rollcall.v1.Registry/Register', request);
}

/** Change n moves an instance to port FIRST_PORT + n, which is part of its locality's name. */
const watchOverXds: Target['watch'] = (connection, service, onChange) =>
  new Promise((resolve, reject) => {
    let next = 0;
    const stream = openXdsStream(connection, ['lds', 'cds', 'eds'], [service], {
      onResponse(typeUrl, response) {
        if (typeUrl !== TYPE_URLS.eds) return;
        while (response.includes(`:${FIRST_PORT + next}`)) onChange(idOf(service, next++));
        resolve(stream);
      },
      onEnd: reject,
    });
  });

/** The target with a connection for each watcher, and the port as the `version` of a change. */
function withWatch(target: Target, watch: Target['watch']): Target {
  let opened = 0;
  return {
    ...target,
    register: (connection, service, id, port) => register(connection, service, id, Number(port)),
    async watch(_shared, service, onChange): Promise<MessageStream> {
      const address = target.addresses[opened++ % target.addresses.length];
      const connection = openConnection(defined(address, 'an address'));
      const stream = await watch(connection, service, onChange);
      return { ...stream, close: () => connection.close() };
    },
  };
}

async function populate(target: Target, service: string): Promise<void> {
  const connection = openConnection(defined(target.addresses[0], 'an address'));
  for (let n = 0; n < INSTANCES; n++) await register(connection, service, idOf(service, n), n + 1);
  connection.close();
}

async function measureMemory(target: Target): Promise<Figure> {
  await populate(target, 'held');
  const before = residentMegabytes(target.pids());
  const services = Array.from({ length: MEMORY_STREAMS }, () => 'held');
  const close = await watchAll(withWatch(target, watchOverXds), services);
  const megabytes = residentMegabytes(target.pids()) - before;
  close();
  return figure('memory per stream', (megabytes * 1024) / MEMORY_STREAMS, 'KB', 'lower');
}

const measured = new WeakSet<Target>();

export const xds: Workload = {
  name: 'xds',
  summary:
    'a change to the last of 1000 xDS streams, relative to native watches; memory per stream',
  inFlight: [1000],
  peers: [],
  async run(target, { seconds, inFlight: watchers, round }) {
    // Later rounds would reuse the memory of the first.
    const memory = measured.has(target) ? [] : [await measureMemory(target)];
    measured.add(target);
    const run = async (name: string, watch: Target['watch']) => {
      const service = `${name}-${round}`;
      await populate(target, service);
      const change = (n: number) => ({ id: idOf(service, n), version: String(FIRST_PORT + n) });
      const load = { service, watchers, perSecond: CHANGES_PER_SECOND, seconds, change };
      return publishChanges(withWatch(target, watch), load);
    };
    const native = await run('native', (to, service, seen) => target.watch(to, service, seen));
    const acked = await run('acked', (to, service, seen) => target.watch(to, service, seen, true));
    const overXds = await run('xds', watchOverXds);
    const errors = native.errors + acked.errors + overXds.errors;
    return {
      void: errors > 0 ? `${errors} changes did not reach every client within 5 s` : undefined,
      figures: [
        figure(`change to the last of ${watchers} xDS streams, p50`, overXds.p50Ms, 'ms', 'lower'),
        figure(`change to the last of ${watchers} watches, p50`, native.p50Ms, 'ms', 'lower'),
        figure('xDS relative to watches', overXds.p50Ms / native.p50Ms, 'times', 'lower'),
        figure('the same with acknowledgements', acked.p50Ms, 'ms', 'lower'),
        figure('xDS relative to those', overXds.p50Ms / acked.p50Ms, 'times', 'lower'),
        figure(generatorLoadName, overXds.generatorLoad, '', 'lower'),
        ...memory,
      ],
    };
  },
};
