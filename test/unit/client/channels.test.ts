// The connections of a client.
import { expect, test } from 'vitest';
import { clientFor } from '../../support/client-for.ts';
import { ScriptedRegistry } from '../../support/scripted-registry.ts';
import { startSocketRelay } from '../../support/socket-relay.ts';

test("each client has one connection to a node, so another client's watches do not count", async () => {
  await using node = await ScriptedRegistry.start(() => ({ kind: 'ok', message: {} }));
  await using relay = await startSocketRelay(node.endpoint);
  using first = clientFor([relay.address]);
  using second = clientFor([relay.address]);
  for (const client of [first, second]) {
    await client.listServices({});
    await client.status(relay.address, client.timeoutMs);
  }
  expect(relay.accepted()).toBe(2);
});
