// Detection of a cluster that is local to one machine.
import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { areOnLoopback } from '../../../../../src/core/node/checks/loopback.ts';

const member = (peerAddress: string, clientAddress: string) => ({
  nodeId: nodeId('n1'),
  incarnation: '',
  peerAddress,
  clientAddress,
  learner: false,
});
const local = member('127.0.0.1:7401', 'localhost:7400');

test.for([
  ['all on loopback', [local, member('[::1]:7411', '127.0.0.2:7410')], true],
  ['a remote peer address', [local, member('10.0.0.2:7401', '127.0.0.1:7400')], false],
  ['a remote client address', [local, member('127.0.0.1:7411', '10.0.0.2:7410')], false],
  ['a remote HTTP address', [local, { ...local, httpAddress: '10.0.0.2:7402' }], false],
  ['HTTP on loopback, too', [{ ...local, httpAddress: '127.0.0.1:7402' }], true],
  ['host names', [member('n1:7401', 'n1:7400')], false],
  ['one announced without addresses', [local, member('', '')], false],
  ['no members', [], false],
] as const)('%s', ([, members, expected]) => {
  expect(areOnLoopback(members)).toBe(expected);
});
