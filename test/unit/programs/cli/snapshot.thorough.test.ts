// `snapshot save -` and `snapshot inspect`: what goes to which stream, and the exit codes.
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { backupParts, contentOf } from '../../../support/backups.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll, tempDirForEach } from '../../../support/hooks.ts';
import { instance, startFixture } from '../../api/grpc/server-fixture.ts';

const env = disposeAfterAll(await startFixture());
const root = tempDirForEach('snapshot');
const SAVE = `save - --endpoints ${env.address}`;

async function run(line: string, prepare: (context: FakeContext) => unknown = () => undefined) {
  const context = Object.assign(new FakeContext(), { runtime: systemRuntime });
  prepare(context);
  const code = await runProgram(['snapshot', ...line.split(' ')], context, '1.2.3');
  const { out, err, written } = context;
  return { code, out: out.join('\n'), err: err.join('\n'), bytes: Buffer.concat(written) };
}

const inspect = (...parts: Uint8Array[]) => run('inspect -', ({ input }) => input.push(...parts));

test('save - writes only the backup to stdout, and inspect describes it', async () => {
  for (const namespace of ['shop', 'lab'])
    await rpc(env.registry(), 'register', { instance: instance({ namespace }) });
  const { code, out, err, bytes } = await run(SAVE);
  expect({ code, out }).toEqual({ code: 0, out: '' });
  expect(err).toMatch(/^standard output: cluster rollcall at .*written and verified$/);
  const text = await inspect(...[...bytes].map((byte) => Uint8Array.of(byte)));
  expect(text.code).toBe(0);
  expect(text.out).toMatch(/^instances +2 in 2 namespaces\naccess control +disabled, 0 grants$/m);
  const file = join(root, 'saved');
  writeFileSync(file, bytes);
  expect(JSON.parse((await run(`inspect ${file} --json`)).out)).toMatchObject({
    file,
    cluster_uuid: env.node.status().clusterUuid,
    instances: '2',
    bytes: String(bytes.length),
  });
  const json = await run(`${SAVE} --json`);
  expect([json.out, JSON.parse(json.err).node_id]).toEqual(['', 'n1']);
});

test('save waits for another backup of the node, and says so once', async () => {
  const other = env.node.backup({});
  await other.next();
  const file = join(root, 'second');
  const saved = await run(`save ${file} --endpoints ${env.address}`, (context) => {
    const warn = context.warn.bind(context);
    context.warn = (line) => {
      warn(line);
      void other.return();
    };
  });
  expect(saved).toMatchObject({
    code: 0,
    out: expect.stringContaining('written and verified'),
    err: `rollcall: ${env.address} is writing another backup: waiting for it`,
  });
});

test('save says that it was interrupted while it waited', async () => {
  const other = env.node.backup({});
  await other.next();
  const saved = await run(`save ${root}/waiting --endpoints ${env.address}`, (context) => {
    const warn = context.warn.bind(context);
    context.warn = (line) => {
      warn(line);
      context.interrupt();
    };
  });
  await other.return();
  expect(saved).toMatchObject({ code: 1, err: expect.stringMatching(/was interrupted$/) });
});

test('save - is rejected on a terminal, and fails if the pipe is closed', async () => {
  const terminal = await run(SAVE, (context) => Object.assign(context, { isTerminal: true }));
  expect(terminal).toMatchObject({ code: 2, err: expect.stringContaining('is a terminal') });
  expect(terminal.bytes).toHaveLength(0);
  const closed = await run(SAVE, ({ reader }) => reader.abort());
  expect(closed).toMatchObject({ code: 1, err: expect.stringContaining('is incomplete') });
});

test('inspect exits with 11 for a stream that is truncated, extended or altered', async () => {
  const parts: Uint8Array[] = [];
  for await (const part of backupParts(contentOf(4))) parts.push(part);
  const whole = Buffer.concat(parts);
  expect((await inspect(whole)).code).toBe(0);
  const altered = whole.map((byte, at) => (at === whole.length - 20 ? byte ^ 1 : byte));
  for (const input of [
    [],
    parts.slice(0, -1),
    [whole.subarray(0, -1)],
    [whole, whole],
    [altered],
  ]) {
    const err = expect.stringContaining('standard input is not an intact backup');
    expect(await inspect(...input)).toMatchObject({ code: 11, out: '', err });
  }
});

test('inspect names a file that cannot be read', async () => {
  const err = expect.stringContaining(`${root}/gone cannot be read: no such file`);
  expect(await run(`inspect ${root}/gone`)).toMatchObject({ code: 1, err });
});

test('save - prints its summary in the format of -o', async () => {
  expect((await run(`${SAVE} -o yaml`)).err).toMatch(/^node_id: n1$/m);
});

test('restore - reads standard input, and writes nothing if it is truncated', async () => {
  const { bytes } = await run(SAVE);
  const directory = join(root, 'n1');
  const restore = (part: Uint8Array) =>
    run(`restore - --node-id n1 --data-dir ${directory}`, ({ input }) => input.push(part));
  expect([(await restore(bytes.subarray(0, -1))).code, existsSync(directory)]).toEqual([11, false]);
  expect(await restore(bytes)).toMatchObject({ code: 0, err: '' });
  expect(existsSync(join(directory, 'state'))).toBe(true);
});

test('a compressed backup is not called corrupt', async () => {
  const file = join(root, 'b.gz');
  writeFileSync(file, gzipSync((await run(SAVE)).bytes));
  const flags = { inspect: '', restore: ` --node-id n1 --data-dir ${root}/n1` };
  for (const [verb, more] of Object.entries(flags)) {
    expect(await run(`${verb} ${file}${more}`)).toMatchObject({
      code: 2,
      err: `rollcall: ${file} is gzip-compressed: use gunzip < ${file} | rollcall snapshot ${verb} -`,
    });
  }
});
