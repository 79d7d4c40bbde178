// Fields of command levels 9 and 12 are never sent to a node that would skip them.
import { expect, test } from 'vitest';
import { runScripted } from '../../support/cli-run.ts';

async function register(flags: string, level: number) {
  const line = `register --service s --host h --port 1 --check https:/up ${flags}`;
  const { err, requests } = await runScripted(line, ({ method }) => ({
    kind: 'ok',
    message: method === 'Status' ? { command_level: level } : { generation: 1 },
  }));
  return { err, methods: [...new Set(requests.map(({ method }) => method))] };
}

test.for(['--check-status 401', '--check-body ok', '--check-tls-verify'])(
  '%s is sent only to a cluster of level 9',
  async (flags) => {
    expect(await register(flags, 8)).toEqual({
      err: expect.stringContaining('needs command level 9, and the cluster is at level 8'),
      methods: ['Status'],
    });
    expect(await register(flags, 9)).toEqual({ err: '', methods: ['Status', 'Register'] });
  },
);

test('other checks cost no further call', async () => {
  expect(await register('--check-method HEAD', 8)).toEqual({ err: '', methods: ['Register'] });
});

test.for([
  '--permanent',
  '--check reported',
  '--check {"tcp":true,"initial_status":"passing"}',
  '--check {"tcp":true,"address":"db"}',
  '--check {"tcp":true,"deregister_after":"1m"}',
  '--check {"http":{"body":"a"}}',
  '--check {"http":{"max_redirects":1}}',
  '--check-status 401 --check {"http":{"warning_statuses":429}}',
])('%s is sent only to a cluster of level 12', async (flags) => {
  expect(await register(flags, 11)).toEqual({
    err: expect.stringContaining('needs command level 12, and the cluster is at level 11'),
    methods: ['Status'],
  });
  expect(await register(flags, 12)).toEqual({ err: '', methods: ['Status', 'Register'] });
});

test('default values, as a read returns them, need no level', async () => {
  const check = '{"tcp":true,"initial_status":"check_status_unspecified","address":""}';
  expect(await register(`--check ${check}`, 8)).toEqual({ err: '', methods: ['Register'] });
});
