// Reports what a change or revocation takes from a grant's clients. It never rejects the change,
// which may be urgent.
import { ruleText } from '../../shared/input/access-rules.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { manages, removedRules, type Rule, scopesWith } from '../../core/registry/index.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { resolvePrincipal } from '../auth/principal.ts';

/** Whether the client may change and revoke the grant. The state machine enforces that. */
export async function mayManage(
  context: CallContext,
  name: string,
  caller: Caller,
): Promise<boolean> {
  const { grant } = await resolvePrincipal(context, caller);
  return grant === undefined || manages(grant, context.node.registry.grants.byName(name));
}

/**
 * Call before the write, which closes the watches. Returns undefined if the grant loses nothing by
 * getting the rules `kept`.
 */
export async function impactOf(
  context: CallContext,
  name: string,
  kept: readonly Rule[],
  caller: Caller,
): Promise<MessageOf<'GrantImpact'> | undefined> {
  const { node } = context;
  if (!(await mayManage(context, name, caller))) return undefined;
  const removed = removedRules(node.registry.grants.byName(name)?.rules ?? [], kept);
  if (removed.length === 0) return undefined;
  const [mayRead, mayRegister] = [scopesWith(kept, 'read'), scopesWith(kept, 'register')];
  const uses = await node.grantUses({ name, mayRead, mayRegister });
  return { removed: removed.map(ruleText), ...uses };
}
