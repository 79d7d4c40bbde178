// The advertised host for wildcard and loopback listeners. Uses only local addresses, and sends
// nothing to them.
import { networkInterfaces } from 'node:os';
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { createRegistryApi } from '../../../../src/client/core/registry-api.ts';
import { processRuntime } from '../../../../src/client/core/process.ts';
import { advertisedHost } from '../../../../src/client/registration/advertised-host.ts';
import { RegistryClient } from '../../../../src/client/core/registry-client.ts';
import { closing } from '../../../support/disposable.ts';
import { type Reply, ScriptedRegistry } from '../../../support/scripted-registry.ts';

const external = Object.values(networkInterfaces())
  .flat()
  .find((one) => one !== undefined && one.family === 'IPv4' && !one.internal)?.address;
const member = (address: string) => ({ node_id: address, client_address: address });
const members = (...addresses: readonly string[]): Reply => ({
  kind: 'ok',
  message: { members: addresses.map(member) },
});

/** The advertised host, given a loopback registry whose members have these addresses. */
async function hostFor(bound: string, reply: Reply): Promise<string> {
  await using registry = await ScriptedRegistry.start(() => reply);
  using client = closing(
    new RegistryClient({ endpoints: [registry.endpoint], runtime: processRuntime }),
  );
  return await advertisedHost(bound, createRegistryApi(client));
}

describe('a server', () => {
  test('on a specific address advertises that address', async () => {
    expect(await hostFor('192.0.2.7', members())).toBe('192.0.2.7');
  });

  test.for(['0.0.0.0', '::', '127.0.0.1'])(
    'on %s advertises loopback if all nodes are on loopback',
    async (bound) => {
      expect(await hostFor(bound, members('127.0.0.1:7400', '[::1]:7410'))).toBe('127.0.0.1');
    },
  );

  test('has no advertised host while the member list is unavailable', async () => {
    const down: Reply = { kind: 'error', code: status.UNAVAILABLE, details: 'shutting_down: bye' };
    await expect(hostFor('0.0.0.0', down)).rejects.toMatchObject({ fate: 'retry' });
  });

  const name = external === undefined ? ' (this host has no other address)' : '';
  test.skipIf(external === undefined)(
    `on the host of one node advertises an address that other nodes reach${name}`,
    async () => {
      const reply = members('127.0.0.1:7400', `${external}:7400`);
      expect(await hostFor('0.0.0.0', reply)).toBe(external);
      await expect(hostFor('127.0.0.1', reply)).rejects.toThrow('listen on 0.0.0.0, or pass host');
    },
  );
});
