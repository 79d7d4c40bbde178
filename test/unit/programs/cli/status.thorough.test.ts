// The output of `rollcall status` besides the table.
import { expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { ScriptedRegistry } from '../../../support/scripted-registry.ts';

test('shows which instances the expiry brake holds, and until when', async () => {
  const held = {
    count: 25,
    services: [
      { namespace: 'default', service_name: 'payment', count: 20 },
      { namespace: 'shop', service_name: 'cart', count: 4 },
    ],
    more_services: 1,
    until_ms: Date.UTC(2026, 0, 2, 3, 4, 5),
  };
  const message = { node_id: 'n1', role: 'LEADER', held };
  await using registry = await ScriptedRegistry.start(() => ({ kind: 'ok', message }));
  const context = new FakeContext();
  context.environment['ROLLCALL_ENDPOINTS'] = registry.endpoint;
  expect(await runProgram(['status'], context, '1.2.3')).toBe(0);
  expect(context.out.join('\n').split('\n').at(-1)).toBe(
    'the expiry brake keeps 25 instances with missed heartbeats (payment 20, shop/cart 4, 1 more service) as unhealthy, and removes those that send no heartbeat by 2026-01-02T03:04:05.000Z',
  );
});

test('shows no count that was withheld from the caller', async () => {
  const shown = { node_id: 'n1', role: 'LEADER', instances: '0', log_bytes: '5' };
  const hidden = { ...shown, withheld: ['instances'] };
  for (const [message, cell] of [
    [hidden, '-'],
    [shown, '0'],
  ] as const) {
    await using registry = await ScriptedRegistry.start(() => ({ kind: 'ok', message }));
    const context = new FakeContext();
    context.environment['ROLLCALL_ENDPOINTS'] = registry.endpoint;
    expect(await runProgram(['status'], context, '1.2.3')).toBe(0);
    const [headers = [], row = []] =
      context.out[0]?.split('\n').map((line) => line.split(/ {2,}/)) ?? [];
    expect(row[headers.indexOf('INSTANCES')]).toBe(cell);
  }
});
