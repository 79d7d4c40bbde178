// Recovery after a partition heals: unanswered dials, and links stuck in TCP retransmission
// backoff.
import { beforeEach, describe, expect, test } from 'vitest';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { startFullListener } from '../../../support/full-listener.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { numbered, startEndpoint, until } from './transport-endpoint.ts';

/** The reconnect backoff is longer than the test. */
const slowRedial = { heartbeatMs: 20, minRedialDelayMs: 60_000, maxRedialDelayMs: 60_000 };

// Each unanswered dial reports the peer gone once, which is how dials are counted.
describe('a dial whose TCP connect gets no response', () => {
  beforeEach(({ skip }) => {
    skip(process.platform !== 'linux', "this needs Linux's handling of a full accept backlog");
  });

  test('is retried without backoff', async () => {
    await using blackhole = await startFullListener();
    await using n1 = await startEndpoint('n1', { ...slowRedial, dialTimeoutMs: 160 });
    n1.dial({ n2: blackhole.address });
    await until('the third dial', () => n1.count('gone n2') === 3);
    expect(new Set(n1.events)).toEqual(new Set(['gone n2']));
  });

  test('is retried immediately when the peer dials in', async () => {
    await using blackhole = await startFullListener();
    await using n1 = await startEndpoint('n1', { ...slowRedial, dialTimeoutMs: 60_000 });
    await using n2 = await startEndpoint('n2');
    n1.dial({ n2: blackhole.address });
    await until('the first dial to be unanswered', () => n1.count('gone n2') === 1);
    n2.dial({ n1: n1.transport.address });
    await until('the second dial', () => n1.count('gone n2') === 2);
  });
});

test('an unresponsive link is redialed when the peer dials in', async () => {
  // The first ping hits the stall, and its timeout is longer than the test.
  const pings = { pingIntervalMs: 1000, pingTimeoutMs: 60_000 };
  await using n1 = await startEndpoint('n1', { heartbeatMs: 20, ...pings });
  await using n2 = await startEndpoint('n2');
  await using relay = await startSocketRelay(n2.transport.address);
  await n1.connect('n2', relay.address);
  relay.stall();
  // The peer keeps dialing until a ping on the stalled link has been outstanding long enough.
  let dials = 0;
  await until('the next link', () => {
    if (n2.count('connected n1') === dials) {
      dials += 1;
      n2.dial({});
      n2.dial({ n1: n1.transport.address });
    }
    return n1.count('connected n2') === 2;
  });
  expect(n1.count('broken n2')).toBe(1);
});

test('a link pings immediately when it sends frames but receives nothing from the peer', async () => {
  // The regular ping would take a minute.
  const limits = { pingIntervalMs: 60_000, pingTimeoutMs: 300, silenceMs: 50 };
  await using n1 = await startEndpoint('n1', limits);
  await using n2 = await startEndpoint('n2');
  await using relay = await startSocketRelay(n2.transport.address);
  await n1.connect('n2', relay.address);
  relay.stall();
  await until('the next link', () => {
    n1.transport.send(nodeId('n2'), [numbered(1)]);
    return n1.count('connected n2') === 2;
  });
  expect(n1.count('broken n2')).toBe(1);
});
