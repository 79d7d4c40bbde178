// `rollcall watch --exec`, with real commands.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { commandWords } from '../../../../src/programs/cli/watch/command-words.ts';
import { ListDelivery } from '../../../../src/programs/cli/watch/list-delivery.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { until } from '../../../support/poll.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

const directory = tempDirForEach('watch-exec');
const linesOf = (name: string): readonly string[] => {
  const path = join(directory, name);
  return existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [];
};
const lists = (): readonly string[] =>
  linesOf('lists').map((line) =>
    JSON.parse(line)
      .instances.map((one: { instance_id: string }) => one.instance_id)
      .join(),
  );

// Scripts run only the shell's builtins and Node, which is $1.
const APPEND_LIST = `"$1" -e "process.stdin.pipe(process.stdout)" >> lists`;
const SLEEP = '"$1" -e "setTimeout(() => {}, 600_000)"';

function start(script: string, timeoutMs?: number) {
  const context = new FakeContext();
  const stop = new AbortController();
  const command = ['sh', '-c', `cd "$0"; ${script}`, directory, process.execPath];
  const delivery = new ListDelivery({ command, timeoutMs, signal: stop.signal }, context);
  const running = delivery.run();
  return {
    context,
    /** An id with a leading minus is removed. */
    send(ids: readonly string[], fields = {}): void {
      const changes = ids.map((id) => ({
        kind: id.startsWith('-') ? 'REMOVE' : 'PUT',
        instance: { namespace: 'n', service_name: 's', instance_id: id.replace(/^-/, '') },
      }));
      delivery.apply({ revision: '1', changes, ...fields } as WatchResponse__Output);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      stop.abort();
      await running;
    },
  };
}

test('changes during a run cause one more run, with the latest complete list', async () => {
  await using env = start(`${APPEND_LIST}; until [ -e go ]; do "$1" -e 0; done`);
  env.send(['b'], { reset: true, more: true });
  env.send(['$(a)']);
  await until('the first run', () => lists().length === 1);
  env.send(['c']);
  env.send(['-b', 'd']);
  env.send(['x'], { reset: true, more: true });
  writeFileSync(join(directory, 'go'), '');
  await until('the second run', () => lists().length === 2);
  env.send([]);
  await until('the third run', () => lists().length === 3);
  expect(lists()).toEqual(['$(a),b', '$(a),c,d', 'x']);
});

test('a run that fails without reading a large list is retried with backoff', async () => {
  await using env = start(
    `for n in 1 2; do [ -e run$n ] || { : > run$n; exit 7; }; done; ${APPEND_LIST}`,
  );
  env.send(['a'.repeat(1 << 20)], { reset: true });
  await until('the delivery', () => lists().length === 1);
  expect(env.context.runtime.slept).toEqual([1000, 2000]);
  expect(env.context.err[0]).toContain('sh exited with code 7');
});

test('a run is stopped at its timeout, and at an interruption', async () => {
  {
    await using env = start(SLEEP, 20);
    env.send([], { reset: true });
    await until('the timeout', () =>
      env.context.err.join().includes('did not finish within 20 ms'),
    );
  }
  {
    await using env = start(`trap "echo TERM > log; exit" TERM; ${SLEEP} & echo > ready; wait`);
    env.send([], { reset: true });
    await until('the start', () => linesOf('ready').length === 1);
  }
  expect(linesOf('log')).toEqual(['TERM']);
});

test('a missing program ends the watch with exit code 127', async () => {
  await using env = await startFixture();
  expect(await runAt(env.address, `watch --exec ${directory}/none`)).toMatchObject({
    exitCode: 127,
    err: expect.stringContaining('there is no such program'),
  });
});

test('the command is split into words, and shell syntax is rejected', () => {
  expect(commandWords(String.raw` jq -r '.a | "$b"' c\ d "e\"f" *`)).toEqual([
    'jq',
    '-r',
    '.a | "$b"',
    'c d',
    'e"f',
    '*',
  ]);
  expect(() => commandWords('cat > file')).toThrow('not run by a shell');
  expect(() => commandWords("echo 'a")).toThrow('unclosed quote');
});
