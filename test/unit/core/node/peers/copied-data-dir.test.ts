// Two processes run with copies of one data directory: the original is undisturbed, and the copy is
// rejected and exits. A node that only restarted at another address is not a copy.
import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import type { Hello } from '../../../../../src/core/ports/peer-protocol.ts';
import { helloOf, identityOf } from '../identities.ts';
import { freshPeers } from './fresh-peers.ts';

const NAMES = ['n1', 'n2', 'n3'] as const;

function hello(name: string, peerAddress = `${name}:7401`): Hello {
  return helloOf(identityOf(name, name), { peerAddress, target: nodeId('n2') });
}
const original = hello('n1');
const copy = hello('n1', 'elsewhere:7401');

/** The peers of a node that has just started. */
function peersOf(name: string) {
  const members = NAMES.map((one) => ({ nodeId: nodeId(one), peerAddress: `${one}:7401` }));
  return freshPeers(hello(name), members);
}

test('a copy is rejected with both addresses while the original is connected, and streams do not move', () => {
  const { peers } = peersOf('n2');
  expect(peers.admit(original)).toBeUndefined();
  peers.connected(original);
  const before = peers.dialTargets(undefined);
  const rejection = peers.admit(copy);
  expect(rejection?.reason).toBe('copy');
  expect(rejection?.message).toMatch(/at elsewhere:7401 is a copy of n1's, which runs at n1:7401/);
  expect(peers.dialTargets(undefined)).toEqual(before);
});

test('a node at a new address is admitted once its old streams close, and a redial at any time', () => {
  const { peers } = peersOf('n2');
  peers.admit(original);
  peers.connected(original);
  expect(peers.admit(original)).toBeUndefined();
  peers.disconnected(original.nodeId);
  expect(peers.admit(copy)).toBeUndefined();
});

test('a copy exits once it has been rejected for longer than it takes to detect a vanished host', async () => {
  const { peers, clock } = peersOf('n1');
  const reject = (): void => {
    for (const name of ['n2', 'n3'])
      peers.rejected(nodeId(name), { reason: 'copy', message: 'it runs elsewhere' });
  };
  reject();
  expect(peers.copiedDataDirError).toBeUndefined();
  for (let second = 1; second <= 9; second++) {
    await clock.advance(1000);
    reject();
  }
  expect(peers.copiedDataDirError).toBeUndefined();
  await clock.advance(1000);
  reject();
  expect(peers.copiedDataDirError).toBe('it runs elsewhere');
});

test('neither process exits if the peers disagree, and one that is later admitted continues', async () => {
  const { peers, clock } = peersOf('n1');
  const reject = (name: string): void =>
    peers.rejected(nodeId(name), { reason: 'copy', message: 'it runs elsewhere' });
  peers.connected(hello('n3'));
  reject('n2');
  await clock.advance(11_000);
  reject('n2');
  expect(peers.copiedDataDirError).toBeUndefined();
  expect(peers.problems()).toEqual(['it runs elsewhere']);
  peers.connected(hello('n2'));
  peers.disconnected(nodeId('n3'));
  expect(peers.copiedDataDirError).toBeUndefined();
});
