// `rollcall dev` (`npm start`) restarts a node if a restart can repair the failure, but not if it
// needs an operator.
import { PassThrough } from 'node:stream';
import { afterEach, expect, test } from 'vitest';
import { NodeProcess } from '../../../../src/programs/cli/dev/node-process.ts';
import { EXIT } from '../../../../src/shared/lib/exit-codes.ts';
import { pollUntil } from '../../../support/poll.ts';

let node: NodeProcess | undefined;
afterEach(() => node?.stop(0));

/**
 * Starts a process that exits immediately with `code`, and collects the reported restart delays.
 */
function startExiting(code: number): readonly (number | undefined)[] {
  const restarts: (number | undefined)[] = [];
  const addresses = {
    clientAddress: '127.0.0.1:1',
    peerAddress: '127.0.0.1:2',
    httpAddress: '127.0.0.1:3',
    dnsAddress: '127.0.0.1:4',
  };
  node = new NodeProcess({
    plan: { name: 'n1', dataDir: '.', ...addresses, arguments: [`process.exit(${code})`] },
    command: [process.execPath, '-e'],
    environment: {},
    log: new PassThrough().resume(),
    events: {
      onReady: () => undefined,
      onDied: (_end, _code, restartMs) => restarts.push(restartMs),
    },
  });
  node.start();
  return restarts;
}

const died = (restarts: readonly unknown[], times: number): Promise<void> =>
  pollUntil(() => restarts.length >= times, { what: `${times} exits`, timeoutMs: 20_000 });

test('a node that detected corruption at runtime is restarted, so that startup repairs it', async () => {
  const restarts = startExiting(EXIT.diskError);
  await died(restarts, 2);
  expect(restarts.slice(0, 2)).toEqual([500, 1000]);
  expect(node?.alive).toBe(true);
});

test.for([EXIT.usage, EXIT.damagedData, EXIT.stateDiffers, EXIT.dataDirRefused])(
  'a node that exited with %i waits for an operator',
  async (code) => {
    const restarts = startExiting(code);
    await died(restarts, 1);
    expect(restarts).toEqual([undefined]);
    expect(node?.alive).toBe(false);
  },
);
