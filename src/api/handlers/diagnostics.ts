// The node's settings and metrics, for `rollcall debug`.
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { checkOperator } from '../auth/cluster-access.ts';
import { principalOf } from '../auth/principal.ts';
import type { CallContext, Caller } from '../auth/caller.ts';

/** Authorizes against local state, because the call is needed most when there is no quorum. */
export async function diagnostics(
  context: CallContext,
  _input: unknown,
  caller: Caller,
): Promise<MessageOf<'DiagnosticsResponse'>> {
  checkOperator(principalOf(context, caller));
  if (context.diagnostics !== undefined) return context.diagnostics(caller);
  throw new RegistryError('unimplemented', 'this node provides no diagnostics');
}
