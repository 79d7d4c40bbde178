// Data directory identity and locking: what openDataDir rejects, and with which exit code.
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openDataDir, type DataDir } from '../../../../src/core/storage/data-dir/data-dir.ts';
import { DataDirError } from '../../../../src/core/storage/errors.ts';
import { openWal } from '../../../../src/core/storage/wal/open-wal.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { LogModel, payload } from '../../../support/log-batches.ts';

let path: string;
const children: ChildProcess[] = [];
const root = tempDirForEach('dir');
beforeEach(() => {
  path = join(root, 'data', 'n1');
});
afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
});

const open = (nodeId = 'n1', clusterId = 'test'): Promise<DataDir> =>
  openDataDir(path, { nodeId, clusterId });
const identityFile = (): string => join(path, 'identity.json');

const filledWith =
  (byte: number) =>
  (bytes: number): Uint8Array =>
    new Uint8Array(bytes).fill(byte);

const locks = async (): Promise<string[]> =>
  (await readdir(path)).filter((name) => name.startsWith('lock-'));

async function rejection(opened: Promise<DataDir>): Promise<DataDirError> {
  const outcome = await opened.then(
    (dataDir) => dataDir.release(),
    (error: unknown) => error,
  );
  if (outcome instanceof DataDirError) return outcome;
  throw new Error(`the data-dir was not rejected: ${String(outcome)}`);
}

/** Writes a one-entry log, for a node that has or has not joined a cluster. */
async function writeLog(formed: boolean): Promise<void> {
  const dataDir = await open();
  const wal = await openWal(dataDir.walPath, { segmentBytes: 4096 });
  await wal.append(new LogModel().next({ payloads: [payload(10)] }));
  await wal.close();
  if (formed) await dataDir.markFormed('c0ffee');
  await dataDir.release();
}

describe('the identity', () => {
  test('is created once from the given entropy and read back', async () => {
    let calls = 0;
    const entropy = (bytes: number): Uint8Array => new Uint8Array(bytes).fill(++calls);
    const first = await openDataDir(path, { nodeId: 'n1', clusterId: 'test', entropy });
    const expected = {
      formatVersion: 1,
      nodeId: 'n1',
      clusterId: 'test',
      incarnation: '02'.repeat(16),
      clusterUuid: '',
    };
    expect(first.identity).toEqual(expected);
    await first.release();
    const second = await open();
    expect(second.identity).toEqual(expected);
    await second.release();
  });

  test('has a different incarnation in each directory', async () => {
    const first = await open();
    const second = await openDataDir(join(root, 'other'), { nodeId: 'n1', clusterId: 'test' });
    expect(second.identity.incarnation).toMatch(/^[0-9a-f]{32}$/);
    expect(second.identity.incarnation).not.toBe(first.identity.incarnation);
    await first.release();
    await second.release();
  });

  test('matches the golden file in format 1', async () => {
    const entropy = filledWith(0xab);
    const dataDir = await openDataDir(path, { nodeId: 'n1', clusterId: 'test', entropy });
    await dataDir.markFormed('c0ffee');
    await dataDir.release();
    const golden = await readFile(new URL('golden/identity-1.json', import.meta.url), 'utf8');
    expect(await readFile(identityFile(), 'utf8')).toBe(golden);
  });

  test('records the cluster and rejects a different one', async () => {
    await writeLog(false);
    const dataDir = await open();
    await dataDir.markFormed('c0ffee');
    await dataDir.markFormed('c0ffee');
    expect(dataDir.identity.clusterUuid).toBe('c0ffee');
    await expect(dataDir.markFormed('decaf')).rejects.toMatchObject({ exitCode: 14 });
    await dataDir.release();
    const again = await open();
    expect(again.identity.clusterUuid).toBe('c0ffee');
    await again.release();
  });

  test('is rejected with exit code 14 if it belongs to another node or cluster', async () => {
    await writeLog(true);
    const otherNode = await rejection(open('n2'));
    expect(otherNode).toMatchObject({ exitCode: 14 });
    expect(otherNode.message).toContain('belongs to node n1, not to n2');
    expect(otherNode.message).toContain('Start the node with its own data-dir');
    const otherCluster = await rejection(open('n1', 'production'));
    expect(otherCluster).toMatchObject({ exitCode: 14 });
    expect(otherCluster.message).toContain('belongs to cluster test, not to production');
  });

  test('cannot be renamed once there is a log, even before joining a cluster', async () => {
    await writeLog(false);
    expect((await rejection(open('n2'))).exitCode).toBe(14);
  });

  test('is rejected with exit code 11 if any byte changes', async () => {
    await (await open()).release();
    const intact = await readFile(identityFile());
    for (let at = 0; at < intact.length; at++) {
      const corrupt = Buffer.from(intact);
      corrupt[at] = (corrupt[at] ?? 0) ^ 2;
      await writeFile(identityFile(), corrupt);
      expect((await rejection(open())).exitCode).toBe(11);
    }
    await writeFile(identityFile(), intact.subarray(0, 20));
    expect((await rejection(open())).exitCode).toBe(11);
  });

  test('is not recreated if missing while a log or state exists: exit code 11', async () => {
    await writeLog(false);
    await rm(identityFile());
    expect((await rejection(open())).exitCode).toBe(11);
    expect(await readdir(path)).not.toContain('identity.json');
    await rm(join(path, 'wal'), { recursive: true });
    for (const state of ['state', 'state.incoming', 'state.old', 'damaged-log']) {
      await mkdir(join(path, state));
      await writeFile(join(path, state, 'CURRENT'), '');
      expect((await rejection(open())).exitCode).toBe(11);
      await rm(join(path, state), { recursive: true });
    }
    await (await open()).release();
  });
});

/** Fails when the lock name is generated. */
const lockless = (): Uint8Array => {
  throw new Error('no lock can be taken');
};
const openLockless = (): Promise<DataDir> =>
  openDataDir(path, { nodeId: 'n1', clusterId: 'test', entropy: lockless });

test('a failed open removes only the directories it created', async () => {
  await expect(openLockless()).rejects.toThrow('no lock');
  expect(await readdir(root)).toEqual([]);
  await mkdir(join(root, 'data'));
  await expect(openLockless()).rejects.toThrow('no lock');
  expect(await readdir(root, { recursive: true })).toEqual(['data']);
});

test('a directory that cannot be created is a disk error', async () => {
  await writeFile(join(root, 'data'), 'a file');
  await expect(open()).rejects.toMatchObject({ name: 'DiskError', exitCode: 10 });
});

test('an empty log is accepted before the node has joined a cluster', async () => {
  await writeLog(false);
  await rm(join(path, 'wal'), { recursive: true });
  await (await open()).release();
});

/** Spawns a process that binds the named socket, reports that, and runs until killed. */
async function spawnHolder(name: string, response: string): Promise<ChildProcess> {
  const script = `require('node:net').createServer((s) => s.end(process.argv[2])).listen(process.argv[1], () => console.log('up'))`;
  const child = spawn(process.execPath, ['-e', script, join(path, name), response], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  children.push(child);
  await once(child.stdout ?? child, 'data');
  return child;
}

describe('the lock', () => {
  test('rejects a second open with exit code 14 and names the holder', async () => {
    const first = await open();
    const error = await rejection(open());
    expect(error.exitCode).toBe(14);
    expect(error.message).toContain(`process ${process.pid}`);
    await first.release();
    await (await open()).release();
    expect(await locks()).toEqual([]);
  });

  test('is released on SIGKILL, and the stale socket is cleaned up', async () => {
    await mkdir(path, { recursive: true });
    const child = await spawnHolder('lock-0123456789abcdef.sock', 'holding process 1 on a\n');
    expect((await rejection(open())).message).toContain('process 1 on a');
    child.kill('SIGKILL');
    await once(child, 'exit');
    expect(await locks()).toHaveLength(1);
    const dataDir = await open();
    expect(await locks()).toHaveLength(1);
    await dataDir.release();
    expect(await locks()).toEqual([]);
  });

  test('is still held by a stopped, unresponsive process', async () => {
    await mkdir(path, { recursive: true });
    const child = await spawnHolder('lock-0123456789abcdef.sock', 'holding process 1 on a\n');
    child.kill('SIGSTOP');
    expect((await rejection(open())).exitCode).toBe(14);
    child.kill('SIGKILL');
    await once(child, 'exit');
    await (await open()).release();
  });

  test.for([false, true])(
    'goes to exactly one of 20 simultaneous claimants; stale sockets: %s',
    async (withDead) => {
      await mkdir(path, { recursive: true });
      for (let round = 0; round < 8; round++) {
        if (withDead) {
          const child = await spawnHolder(`lock-${'0'.repeat(15)}${round}.sock`, '');
          child.kill('SIGKILL');
          await once(child, 'exit');
        }
        const outcomes = await Promise.allSettled(Array.from({ length: 20 }, () => open()));
        const won = outcomes.filter((outcome) => outcome.status === 'fulfilled');
        expect(won).toHaveLength(1);
        for (const outcome of outcomes) {
          if (outcome.status === 'rejected') expect(outcome.reason).toMatchObject({ exitCode: 14 });
        }
        for (const { value } of won) await value.release();
        expect(await locks()).toEqual([]);
      }
    },
  );

  test('a claimant yields to a lower name and waits out a higher one', async () => {
    await mkdir(path, { recursive: true });
    const claim = async (name: string): Promise<() => Promise<void>> => {
      const server = createServer((socket) => socket.end('claiming process 2 on b\n'));
      server.listen(join(path, name));
      await once(server, 'listening');
      return async () => {
        server.close();
        await once(server, 'close');
      };
    };
    const entropy = filledWith(0x55);
    const attempt = (): Promise<DataDir> =>
      openDataDir(path, { nodeId: 'n1', clusterId: 'test', entropy });
    const endLow = await claim('lock-0000000000000000.sock');
    expect((await rejection(attempt())).message).toContain('process 2 on b');
    await endLow();
    const endHigh = await claim('lock-ffffffffffffffff.sock');
    const opened = attempt();
    await endHigh();
    await (await opened).release();
  });

  test('works with a path longer than the socket address limit', async () => {
    path = join(root, 'x'.repeat(120), 'y'.repeat(120));
    const first = await open();
    expect((await rejection(open())).message).toContain(`process ${process.pid}`);
    expect(await locks()).toHaveLength(1);
    await first.release();
    expect(await locks()).toEqual([]);
  });

  test('does not keep the process alive', async () => {
    const first = await open();
    const handles = process
      .getActiveResourcesInfo()
      .filter((name) => name === 'PipeServerWrap' || name === 'PipeWrap');
    await first.release();
    const without = process
      .getActiveResourcesInfo()
      .filter((name) => name === 'PipeServerWrap' || name === 'PipeWrap');
    expect(handles).toEqual(without);
  });
});
