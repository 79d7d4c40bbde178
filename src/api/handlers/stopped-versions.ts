// Rejects the writes of definitions that would end a running version's share of 0% by omission.
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { decodeInstance, type PutDefinition } from '../../core/registry/index.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { authorizeRead, resolvePrincipal } from '../auth/principal.ts';
import { parseCurrentRead } from '../validation/request.ts';
import { defaultRead } from '../validation/request-types.ts';
import { readOptions } from './lists.ts';

/** Reads this node's state, so a write can race with a rollback that the node has not applied. */
export async function rejectResumed(
  context: CallContext,
  { definition, ifVersion, ifAbsent }: Pick<PutDefinition, 'definition' | 'ifVersion' | 'ifAbsent'>,
  caller: Caller,
): Promise<void> {
  const { grant } = await resolvePrincipal(context, caller);
  const find = () => {
    const { definitions } = context.node.registry;
    const stored = definitions.get(definition.namespace, definition.name);
    // The write reports a conflict itself.
    const isConflict = ifAbsent || (ifVersion !== 0 && ifVersion !== stored?.version);
    return isConflict ? undefined : definitions.findResumed(definition, grant?.number);
  };
  if (find() === undefined) return;
  // A follower may not yet have applied the change that ended the 0%, or an earlier attempt.
  await authorizeRead(context, readOptions(parseCurrentRead(defaultRead), caller), caller);
  const record = find();
  if (record === undefined) return;
  const { version } = decodeInstance(record.encoded);
  const subject = version === '' ? 'an instance without a version' : `version ${version}`;
  throw new RegistryError(
    'failedPrecondition',
    `split: ${subject} is running at 0% (${record.instanceId}), and could get traffic: name it in the split, stop its instances first, or use force`,
    { condition: 'stopped_version' },
  );
}
