// The exit code of `rollcall deregister` for several instances.
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { runScripted } from '../../../support/cli-run.ts';

// Time passes only in the FakeRuntime: with real timers, a slow host would expire gRPC deadlines.
beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] }));
afterEach(() => void vi.useRealTimers());

test('exits with 3 if any outcome is unknown, even if another removal failed', async () => {
  const codes: Record<string, status> = { a: status.PERMISSION_DENIED, b: status.ABORTED };
  const { exitCode, out } = await runScripted(
    'deregister a b c --json --timeout-ms 5000',
    ({ request }) => {
      const code = codes[String(request['instance_id'])];
      return code === undefined
        ? { kind: 'ok', message: { existed: true } }
        : { kind: 'error', code, details: 'reason' };
    },
  );
  expect(exitCode).toBe(3);
  expect(JSON.parse(out).results).toMatchObject([
    { outcome: 'failed' },
    { outcome: 'unknown' },
    { outcome: 'deregistered' },
  ]);
});
