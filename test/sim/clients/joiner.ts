// Simulates --join: the new node asks any member's API to add it to the cluster.
import type { Random } from '../../../src/shared/lib/random.ts';
import type { Member, MemberIdentity } from '../../../src/core/ports/peer-protocol.ts';
import type { ClientContext } from './session.ts';
import type { Process } from '../timeline.ts';

const TIMEOUT_MS = 3000;

/**
 * Tries the members in turn, starting at a random one. Rejects if none admits the node. Never
 * settles once the process is dead.
 */
export async function requestJoin(
  { api, machines, trace }: ClientContext,
  random: Random,
  self: MemberIdentity,
  process: Process,
): Promise<readonly Member[]> {
  const others = machines().filter(({ id }) => id !== self.nodeId);
  const first = random.integer(0, Math.max(1, others.length));
  const member: Member = { ...self, learner: true };
  let lastError = new Error('there are no other members');
  for (const other of [...others.slice(first), ...others.slice(0, first)]) {
    const reply = await api.call(other, TIMEOUT_MS, (node) =>
      node.changeMembers({ kind: 'add', member }, {}),
    );
    trace(self.nodeId, `asks ${other.id} to be added: ${reply.kind}`);
    if (!process.alive) return new Promise(() => undefined);
    if (reply.kind === 'value') return reply.value;
    lastError = reply.kind === 'refused' ? reply.error : new Error('no response');
  }
  throw lastError;
}
