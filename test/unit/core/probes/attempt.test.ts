// Probe outcomes on a fake clock, including timeouts while this process is stalled.
import { connect, Socket } from 'node:net';
import { expect, test } from 'vitest';
import { Attempt } from '../../../../src/core/probes/attempt.ts';
import type { Exchange, ResultSink } from '../../../../src/core/probes/exchange.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { freePorts } from '../../../support/free-ports.ts';

interface FakeExchange extends Exchange {
  sink: ResultSink | undefined;
  closed: number;
}

function fakeExchange(): FakeExchange {
  const exchange: FakeExchange = {
    socket: new Socket(),
    sink: undefined,
    closed: 0,
    start(sink) {
      exchange.sink = sink;
    },
    finish: () => exchange.closed++,
  };
  return exchange;
}

function setup(timeoutMs: number) {
  const clock = new FakeClock();
  const attempt = new Attempt(clock, timeoutMs);
  const exchange = fakeExchange();
  attempt.begin(() => exchange);
  return { clock, attempt, exchange };
}

test('a timeout fails the check', async () => {
  const { clock, attempt, exchange } = setup(2000);
  exchange.socket.emit('connect');
  await clock.advance(2000);
  const output = 'timed out after 2000 ms';
  expect(await attempt.outcome).toEqual({ result: 'failed', output, reached: true });
  expect(exchange.closed).toBe(1);
});

test('a timeout during a process stall is inconclusive', async () => {
  const { clock, attempt } = setup(2000);
  await clock.jump(9000);
  expect(await attempt.outcome).toMatchObject({ result: 'unknown', reached: false });
});

test('a TCP self-connection counts as connection refused', async () => {
  const [port = 0] = await freePorts(1);
  const clock = new FakeClock();
  const attempt = new Attempt(clock, 2000);
  const host = '127.0.0.1';
  const socket = connect({ host, port, localAddress: host, localPort: port });
  attempt.begin(() => ({
    socket,
    start: (sink) => socket.once('connect', () => sink.responded(true, 'connected')),
    finish: () => socket.resetAndDestroy(),
  }));
  const output = 'connection refused';
  expect(await attempt.outcome).toEqual({
    result: 'failed',
    output,
    reached: true,
    isRefused: true,
  });
});

test('a response that arrived during a process stall counts', async () => {
  const { clock, attempt, exchange } = setup(2000);
  // Sockets are read after the due timers have run.
  clock.after(2001, () => exchange.sink?.responded(true, '200'));
  await clock.jump(9000);
  expect(await attempt.outcome).toEqual({ result: 'passed', output: '200', reached: true });
});

test('running out of sockets is inconclusive', async () => {
  const { attempt, exchange } = setup(2000);
  exchange.socket.emit('error', Object.assign(new Error('too many'), { code: 'EMFILE' }));
  exchange.sink?.responded(false, '503');
  expect(await attempt.outcome).toEqual({
    result: 'unknown',
    output: 'failed: EMFILE',
    reached: false,
  });
  expect(exchange.closed).toBe(1);
});

test('an address resolved after the timeout is not used', async () => {
  const clock = new FakeClock();
  const attempt = new Attempt(clock, 100);
  await clock.advance(100);
  attempt.begin(() => {
    throw new Error('must not connect after the timeout');
  });
  expect(await attempt.outcome).toMatchObject({ result: 'failed', reached: false });
});
