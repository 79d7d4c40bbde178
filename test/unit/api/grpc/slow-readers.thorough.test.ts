// Watch backpressure: a watcher that stops reading costs almost nothing, and later receives each
// instance's latest state once (G17).
import { RequestBuffers } from '../../../../src/shared/net/grpc/unread-requests.ts';
import { connect } from 'node:http2';
import { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { createWatchSink } from '../../../../src/api/grpc/watch-sink.ts';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import { BuiltinCall } from '../../../../src/shared/net/grpc/builtin-call.ts';
import { Sender } from '../../../../src/shared/net/http2/sender.ts';
import { Stream, type StreamTransport } from '../../../../src/shared/net/http2/stream.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { until } from '../../../support/poll.ts';
import { instance, startFixture } from './server-fixture.ts';
import { Slicer } from '../../../../src/shared/scheduling/time-slicing.ts';

const { Watch } = clientConstructors().Registry.service;

/** A Watch over raw HTTP/2 that reads only on demand. */
function rawWatch(address: string) {
  const session = connect(`http://${address}`);
  const stream = session.request({
    ':method': 'POST',
    ':path': Watch.path,
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  const request = Watch.requestSerialize({});
  const frame = Buffer.alloc(5 + request.length);
  frame.writeUInt32BE(request.length, 1);
  frame.set(request, 5);
  stream.write(frame);
  const messages: WatchResponse__Output[] = [];
  let pending = Buffer.alloc(0);
  const read = (bytes: Buffer): void => {
    pending = Buffer.concat([pending, bytes]);
    while (pending.length >= 5 && pending.length >= 5 + pending.readUInt32BE(1)) {
      const end = 5 + pending.readUInt32BE(1);
      messages.push(Watch.responseDeserialize(pending.subarray(5, end)));
      pending = pending.subarray(end);
    }
  };
  return {
    messages,
    startReading: () => stream.on('data', read),
    [Symbol.dispose]: () => session.destroy(),
  };
}

describe('a watch whose client does not read', () => {
  test('receives the latest state once instead of every missed change', async () => {
    await using fixture = await startFixture();
    const client = fixture.registry();
    using watch = rawWatch(fixture.address);
    await until('the watch', () => fixture.node.watches.count === 1, 5000);
    const metadata = Object.fromEntries(
      Array.from({ length: 8 }, (_, at) => [`k${at}`, 'v'.repeat(500)]),
    );
    const rounds = 60;
    const instances = 20;
    for (let round = 1; round <= rounds; round += 1) {
      await Promise.all(
        Array.from({ length: instances }, (_, at) =>
          rpc(client, 'register', {
            instance: instance({ instance_id: `i${at}`, weight: round, metadata }),
          }),
        ),
      );
    }
    watch.startReading();
    const last = String(rounds * instances);
    await until('the last revision', () => watch.messages.at(-1)?.revision === last);
    const { messages } = watch;
    // Messages are 4 KiB each. Expect those buffered by HTTP/2 and the sink, then one or two that
    // merge the rest of the 1200 changes.
    expect(messages.length).toBeLessThan(100);
    const revisions = messages.map(({ revision }) => Number(revision));
    expect(revisions).toEqual(revisions.toSorted((left, right) => left - right));
    const latest = new Map<string, number>();
    for (const change of messages.flatMap(({ changes }) => changes)) {
      latest.set(change.instance?.instance_id ?? '', change.instance?.weight ?? 0);
    }
    expect([...latest.values()]).toEqual(Array.from({ length: instances }, () => rounds));
  });
});

/** A watch whose client reads only on demand. */
function slowReader() {
  const socket = new PassThrough().resume();
  const sender = new Sender(socket, () => undefined);
  const transport: StreamTransport = {
    sendHeaders: (stream, fields, end) => sender.headers(stream, fields, end),
    sendBody: (stream) => sender.body(stream),
    notifyFlushed: (stream) => sender.notifyFlushed(stream),
    reset: () => undefined,
    releaseWindow: () => undefined,
  };
  const stream = new Stream(1, 0, transport);
  const watch = new BuiltinCall({
    path: Watch.path,
    method: { requests: 'many', begin: () => undefined },
    stream,
    fields: [],
    connection: { socket: new Socket(), peer: 'unknown', isOpen: true, shutdown: () => undefined },
    work: new Slicer(systemClock).createQueue('message'),
    clock: systemClock,
    limits: { messageIn: 1 << 20, messageOut: 1 << 20 },
    buffers: new RequestBuffers(1 << 20, () => 0),
  });
  let drained = 0;
  const sink = createWatchSink({
    call: watch,
    drained: () => {
      drained += 1;
    },
    ended: () => {},
  });
  return {
    watch,
    sink,
    drained: () => drained,
    /** Reads everything written so far. */
    readAll: async (): Promise<void> => {
      sender.adjustWindow(undefined, stream.pendingBytes);
      sender.adjustWindow(stream, stream.pendingBytes);
      await new Promise((resolve) => setImmediate(resolve));
      expect(stream.pendingBytes).toBe(0);
    },
  };
}

describe('the watch sink', () => {
  test('pauses at 128 KiB of unread data and resumes after a full drain', async () => {
    const { sink, drained, readAll } = slowReader();
    const message = Buffer.alloc(40 * 1024);
    const accepted = [1, 2, 3, 4].map(() => sink.write(message));
    expect(accepted).toEqual([true, true, true, false]);
    expect(drained()).toBe(0);
    await readAll();
    expect(drained()).toBe(1);
    expect(sink.write(message)).toBe(true);
  });

  test('pauses after a few messages, however small', async () => {
    const { sink, drained, readAll } = slowReader();
    let accepted = 0;
    while (accepted < 1000 && sink.write(Buffer.alloc(1))) accepted += 1;
    expect(accepted).toBeLessThanOrEqual(16);
    await readAll();
    expect(drained()).toBe(1);
  });

  test('does not signal a drain while the client keeps up', async () => {
    const { sink, drained, readAll } = slowReader();
    for (let count = 0; count < 50; count += 1) {
      expect(sink.write(Buffer.alloc(10_000))).toBe(true);
      await readAll();
    }
    expect(drained()).toBe(0);
  });

  test('writes nothing to a call that has ended', () => {
    const { sink, watch } = slowReader();
    expect(sink.write(Buffer.alloc(1))).toBe(true);
    watch.finish();
    expect(sink.write(Buffer.alloc(1))).toBe(false);
    expect(watch.pendingBytes).toBe(1);
  });
});
