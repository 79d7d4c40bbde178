// How long a command waits for a registry that is unavailable, and what it then advises.
import { expect, test } from 'vitest';
import { withClient } from '../../../../src/programs/cli/options/client-options.ts';
import { noResponseError } from '../../../../src/programs/cli/node-responses.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { runScripted } from '../../../support/cli-run.ts';
import { noQuorum } from '../../../support/scripted-registry.ts';

test.for(['token bootstrap', 'token revoke ci'])(
  '%s waits only once for a quorum',
  async (command) => {
    const context = new FakeContext();
    const { exitCode, err } = await runScripted(
      `${command} --timeout-ms 5s`,
      () => noQuorum,
      context,
    );
    expect([exitCode, err]).toEqual([1, expect.stringContaining('no_quorum: no leader')]);
    expect(context.runtime.now()).toBeLessThanOrEqual(5000);
  },
);

test.for([
  { endpoints: '', unreachable: true, hasHint: true },
  { endpoints: '', unreachable: false, hasHint: false },
  { endpoints: '127.0.0.1:1', unreachable: true, hasHint: false },
])('only unreachable default endpoints are pointed out: %o', async (row) => {
  const context = new FakeContext();
  context.environment['ROLLCALL_ENDPOINTS'] = row.endpoints;
  const { unreachable } = row;
  const response = { endpoint: 'a:1', status: undefined, problem: 'a:1 failed', unreachable };
  const fail = (): Promise<never> => Promise.reject(noResponseError([response]));
  await expect(withClient({ timeoutMs: 1000 }, context, 'idempotent', fail)).rejects.toThrow(
    row.hasHint ? /^a:1 failed\. .* ROLLCALL_ENDPOINTS/ : /^a:1 failed$/,
  );
});
