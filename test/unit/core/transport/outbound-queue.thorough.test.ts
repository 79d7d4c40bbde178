// The limits of a stream's send queue, and how it coalesces messages.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type MessageBatch, OutboundQueue } from '../../../../src/core/transport/outbound-queue.ts';
import { collectGarbage } from '../../../support/collect-garbage.ts';
import { forAll } from '../../../support/properties.ts';

const limits = { maxQueuedMessages: 4, maxQueuedBytes: 100, maxBatchBytes: 50 };
const message = (size: number, fill = 1): Buffer => Buffer.alloc(size, fill);

describe('the outbound queue', () => {
  test('enforces its message limit until a message is flushed', () => {
    const queue = new OutboundQueue(limits);
    for (let n = 0; n < 4; n++) expect(queue.offer([message(1)])).toBe(true);
    expect(queue.offer([message(1)])).toBe(false);
    const written = queue.dequeue();
    // Written but not flushed: the stream may still buffer it.
    expect(queue.offer([message(1)])).toBe(false);
    if (written !== undefined) queue.markFlushed(written);
    expect(queue.offer([message(1)])).toBe(true);
  });

  test('releases a sent message while others are still queued', async () => {
    const queue = new OutboundQueue(limits);
    const offer = (): WeakRef<Buffer> => {
      const bytes = message(30);
      queue.offer([bytes]);
      return new WeakRef(bytes);
    };
    const queued = [offer(), offer(), offer()];
    queue.dequeue();
    await collectGarbage();
    expect(queued.map((one) => one.deref() !== undefined)).toEqual([false, true, true]);
    expect(queue.dequeue()?.messages).toBe(1);
  });

  test('enforces its byte limit', () => {
    const queue = new OutboundQueue(limits);
    expect(queue.offer([message(60)])).toBe(true);
    expect(queue.offer([message(41)])).toBe(false);
    expect(queue.offer([message(40)])).toBe(true);
    expect(queue.offer([message(1)])).toBe(false);
  });

  test('accepts all of a batch or none', () => {
    const queue = new OutboundQueue(limits);
    expect(queue.offer([message(60), message(60)])).toBe(false);
    expect(queue.idle).toBe(true);
    expect(queue.dequeue()).toBeUndefined();
    expect(queue.offer([message(50), message(50)])).toBe(true);
  });

  test('coalesces messages up to the size limit and passes a larger one alone', () => {
    const queue = new OutboundQueue(limits);
    queue.offer([message(20, 1), message(30, 2), message(1, 3)]);
    expect(queue.dequeue()?.bytes).toEqual(Buffer.concat([message(20, 1), message(30, 2)]));
    expect(queue.dequeue()?.bytes).toEqual(message(1, 3));
    expect(queue.dequeue()).toBeUndefined();
    const other = new OutboundQueue(limits);
    other.offer([message(90, 4), message(1, 5)]);
    expect(other.dequeue()?.bytes).toHaveLength(90);
  });

  test('returns every accepted byte once and in order, and ends idle', async () => {
    const step = fc.oneof(
      fc.record({ size: fc.integer({ min: 1, max: 60 }) }),
      fc.constantFrom('take' as const, 'flush' as const),
    );
    await forAll([fc.array(step, { maxLength: 60 })], { numRuns: 100 }, (steps) => {
      const queue = new OutboundQueue(limits);
      const accepted: number[] = [];
      const emitted: number[] = [];
      const unflushed: MessageBatch[] = [];
      const take = (): boolean => {
        const joined = queue.dequeue();
        if (joined === undefined) return false;
        unflushed.push(joined);
        emitted.push(...joined.bytes);
        return true;
      };
      let fill = 0;
      for (const todo of steps) {
        if (todo === 'take') take();
        else if (todo === 'flush') unflushed.splice(0).forEach((m) => queue.markFlushed(m));
        else {
          const bytes = message(todo.size, (fill = (fill + 1) % 256));
          if (queue.offer([bytes])) accepted.push(...bytes);
        }
      }
      while (take());
      for (const joined of unflushed) queue.markFlushed(joined);
      expect(emitted).toEqual(accepted);
      expect(queue.idle).toBe(true);
      expect(queue.offer([message(limits.maxQueuedBytes)])).toBe(true);
    });
  });
});
