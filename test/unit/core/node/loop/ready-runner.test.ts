// The execution order of a Ready: messages that depend on a batch are sent only once it is durable.
import { describe, expect, test } from 'vitest';
import { logIndex, nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import { ReadyRunner } from '../../../../../src/core/node/loop/ready-runner.ts';
import { MARKER_WRITE_FAILED } from '../../../../../src/core/node/members/membership-marker.ts';
import type { Envelope, PersistBatch, Ready } from '../../../../../src/core/raft/index.ts';
import { MemoryLogStore } from '../../../../support/memory-log-store.ts';
import { nodeOf } from '../node-of.ts';

const batch = (sequence: number): PersistBatch => ({
  sequence,
  term: term(1),
  hardState: { term: term(1), votedFor: undefined, commitIndex: logIndex(0) },
  truncateAfter: undefined,
  compacted: undefined,
  entries: [],
});
/** An envelope that is identified by its context. */
const envelope = (context: number): Envelope => ({
  to: nodeId('n2'),
  message: { kind: 'readIndexRequest', term: term(1), context },
});
const ready = (parts: Partial<Ready>): Ready => ({
  persist: undefined,
  sendNow: [],
  sendAfterPersist: [],
  install: undefined,
  pullSnapshotFrom: undefined,
  configuration: undefined,
  appended: [],
  committed: [],
  reads: [],
  rejected: [],
  fetch: [],
  events: [],
  ...parts,
});

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Makes a write durable and lets the runner react. */
function complete(write: PromiseWithResolvers<void> | undefined): Promise<void> {
  write?.resolve();
  return settle();
}

function harness() {
  const trace: string[] = [];
  const writes: PromiseWithResolvers<void>[] = [];
  const membership = { needsWrite: false, noteWrite: Promise.withResolvers<void>() };
  const runner = new ReadyRunner(
    nodeOf({
      clock: { now: () => 0 },
      logStore: {
        atOpen: new MemoryLogStore().atOpen,
        append({ sequence }) {
          trace.push(`append ${sequence}`);
          const write = Promise.withResolvers<void>();
          writes.push(write);
          return write.promise;
        },
        read: () => Promise.reject(new Error('rot')),
      },
      marker: {
        get needsWrite() {
          return membership.needsWrite;
        },
        write() {
          trace.push('note');
          return membership.noteWrite.promise;
        },
      },
      loop: {
        send({ message }) {
          trace.push(`send ${message.kind === 'readIndexRequest' ? message.context : '?'}`);
        },
        committed: (entries) => {
          if (entries.length > 0) trace.push('committed');
        },
      },
      core: {
        push: (input) =>
          void trace.push(input.kind === 'persisted' ? `persisted ${input.sequence}` : input.kind),
      },
      proposals: { appended: () => undefined },
      rounds: { confirmed: () => undefined },
      snapshotPull: { onNeeded: (from) => void trace.push(`pull from ${from}`) },
      snapshotInstaller: {
        onAccepted: ({ index }) => void trace.push(`taken ${index}`),
        install: ({ index }) => void trace.push(`install ${index}`),
      },
      supervisor: {
        onConfiguration: ({ index }) => void trace.push(`configuration ${index}`),
      },
      fatal: (code, reason) => void trace.push(`exit ${code}: ${reason}`),
      crash: (error) => void trace.push(`broken ${String(error)}`),
    }),
  );
  return { trace, writes, runner, membership };
}

describe('a Ready', () => {
  test('starts the disk write, sends the independent messages, and holds the rest', async () => {
    const { trace, writes, runner } = harness();
    runner.run(
      ready({ persist: batch(1), sendNow: [envelope(1)], sendAfterPersist: [envelope(2)] }),
    );
    await settle();
    expect(trace).toEqual(['append 1', 'send 1']);
    await complete(writes[0]);
    expect(trace).toEqual(['append 1', 'send 1', 'persisted 1', 'send 2']);
  });

  test('without a batch of its own waits for the batches before it', async () => {
    const { trace, writes, runner } = harness();
    runner.run(ready({ persist: batch(1) }));
    runner.run(ready({ sendAfterPersist: [envelope(1)] }));
    await settle();
    expect(trace).toEqual(['append 1']);
    await complete(writes[0]);
    runner.run(ready({ sendAfterPersist: [envelope(2)] }));
    expect(trace).toEqual(['append 1', 'persisted 1', 'send 1', 'send 2']);
  });

  test('installs a snapshot only once the log on disk starts after it', async () => {
    const { trace, writes, runner } = harness();
    const install = { index: logIndex(40), term: term(1) };
    runner.run(ready({ persist: batch(1), install, sendAfterPersist: [envelope(1)] }));
    await settle();
    expect(trace).toEqual(['append 1', 'taken 40']);
    await complete(writes[0]);
    expect(trace.slice(2)).toEqual(['persisted 1', 'send 1', 'install 40']);
  });

  test('installs no snapshot if the batch fails or the node has stopped', async () => {
    const install = { index: logIndex(40), term: term(1) };
    const failing = harness();
    failing.runner.run(ready({ persist: batch(1), install }));
    failing.writes[0]?.reject(new Error('EIO'));
    const stopped = harness();
    stopped.runner.run(ready({ persist: batch(1), install }));
    stopped.runner.stop();
    await complete(stopped.writes[0]);
    expect([...failing.trace, ...stopped.trace]).not.toContain('install 40');
  });

  test('reports a new configuration before its effects', () => {
    const { trace, runner } = harness();
    const configuration = { index: logIndex(7), payload: new Uint8Array() };
    runner.run(ready({ configuration, pullSnapshotFrom: nodeId('n3') }));
    expect(trace).toEqual(['configuration 7', 'pull from n3']);
  });

  test('releases the messages of each batch in order', async () => {
    const { trace, writes, runner } = harness();
    runner.run(ready({ persist: batch(1), sendAfterPersist: [envelope(1)] }));
    runner.run(ready({ persist: batch(2), sendAfterPersist: [envelope(2)] }));
    await complete(writes[0]);
    expect(trace.slice(2)).toEqual(['persisted 1', 'send 1']);
    await complete(writes[1]);
    expect(trace.slice(4)).toEqual(['persisted 2', 'send 2']);
  });

  test('reports no batch from the one that makes this node a member until the membership marker is written (G14)', async () => {
    const { trace, writes, runner, membership } = harness();
    const configuration = { index: logIndex(7), payload: new Uint8Array() };
    const steps = (): readonly string[] => trace.filter((line) => !line.startsWith('append'));
    runner.run(ready({ persist: batch(1), sendAfterPersist: [envelope(1)] }));
    membership.needsWrite = true;
    runner.run(ready({ persist: batch(2), sendAfterPersist: [envelope(2)], configuration }));
    await complete(writes[0]);
    expect(steps()).toEqual(['configuration 7', 'persisted 1', 'send 1']);
    await complete(writes[1]);
    // Another batch becomes durable, and a Ready without a batch has output waiting.
    const install = { index: logIndex(40), term: term(1) };
    runner.run(ready({ persist: batch(3), sendAfterPersist: [envelope(3)], install }));
    writes[2]?.resolve();
    runner.run(ready({ sendNow: [envelope(4)], sendAfterPersist: [envelope(5)] }));
    await settle();
    expect(steps().slice(3)).toEqual(['note', 'taken 40', 'send 4']);
    membership.needsWrite = false;
    await complete(membership.noteWrite);
    const released = ['persisted 3', 'send 2', 'send 3', 'install 40', 'send 5'];
    expect(steps().slice(6)).toEqual(released);
    runner.run(ready({ persist: batch(4), sendAfterPersist: [envelope(6)] }));
    await complete(writes[3]);
    expect(steps().slice(11)).toEqual(['persisted 4', 'send 6']);
  });

  test('also holds later batches if another configuration precedes the membership marker (G14)', async () => {
    const { trace, writes, runner, membership } = harness();
    membership.needsWrite = true;
    const steps = (): readonly string[] =>
      trace.filter((line) => /^(note|persisted|send)/.test(line));
    for (const [sequence, index] of [7, 8, 9].entries()) {
      const configuration = { index: logIndex(index), payload: new Uint8Array() };
      const sendAfterPersist = [envelope(sequence + 1)];
      runner.run(ready({ persist: batch(sequence + 1), sendAfterPersist, configuration }));
    }
    for (const write of writes) {
      await complete(write);
    }
    expect(steps()).toEqual(['note']);
    membership.needsWrite = false;
    await complete(membership.noteWrite);
    expect(steps().slice(1)).toEqual(['persisted 3', 'send 1', 'send 2', 'send 3']);
  });

  test('sends nothing more if the membership marker fails or the node stops meanwhile (G14)', async () => {
    const configuration = { index: logIndex(7), payload: new Uint8Array() };
    const [failing, stopped] = [harness(), harness()];
    for (const { runner, writes, membership } of [failing, stopped]) {
      membership.needsWrite = true;
      runner.run(ready({ persist: batch(1), sendAfterPersist: [envelope(1)], configuration }));
      writes[0]?.resolve();
    }
    await settle();
    failing.membership.noteWrite.reject(new Error('EIO'));
    stopped.runner.stop();
    await complete(stopped.membership.noteWrite);
    expect(failing.trace).toEqual([
      'append 1',
      'configuration 7',
      'note',
      `exit 10: ${MARKER_WRITE_FAILED}`,
    ]);
    expect(stopped.trace).toEqual(['append 1', 'configuration 7', 'note']);
  });

  test('sends nothing more after a disk failure or a stop', async () => {
    const failing = harness();
    failing.runner.run(ready({ persist: batch(1), sendAfterPersist: [envelope(1)] }));
    failing.writes[0]?.reject(new Error('EIO'));
    await settle();
    expect(failing.trace).toEqual(['append 1', 'exit 10: the log could not be written']);

    const stopped = harness();
    stopped.runner.run(ready({ persist: batch(1), sendAfterPersist: [envelope(1)] }));
    stopped.runner.stop();
    await complete(stopped.writes[0]);
    expect(stopped.trace).toEqual(['append 1']);
  });

  test('treats batches that become durable out of order as a broken invariant', async () => {
    const { trace, writes, runner } = harness();
    runner.run(ready({ persist: batch(1) }));
    runner.run(ready({ persist: batch(2) }));
    await complete(writes[1]);
    await complete(writes[0]);
    expect(trace.at(-1)).toContain('broken InvariantError');
  });

  test('reports an unreadable entry as corruption', async () => {
    const { trace, runner } = harness();
    const [from, to] = [logIndex(1), logIndex(2)];
    runner.run(ready({ fetch: [{ ticket: 1, peer: nodeId('n2'), from, to, maxBytes: 1 }] }));
    await settle();
    expect(trace).toEqual(['exit 11: entries of the log could not be read back']);
  });
});
