// Describes a node's rename in the history and the log. Two hosts that share a node ID by mistake
// rename it in turn, and each removes the other's services.
import { shown } from '../../format/json-fields.ts';
import { shortText } from '../../format/registration.ts';
import type { NodeDefinition } from '../../format/requests.ts';
import type { ConsulCall, ConsulContext } from '../route.ts';
import { warnRateLimited } from '../warnings.ts';

/** The reason of the removals that the rename causes. */
export function renameReason(
  { limits }: ConsulContext,
  formerName: string,
  { id = '', name }: NodeDefinition,
): string {
  const [ofId, former, current] = [id, formerName, name].map((text) =>
    shown(shortText(text, limits.reasonBytes)),
  );
  const reason = `Consul node ID "${ofId}" was renamed from "${former}" to "${current}"`;
  return shortText(reason, limits.reasonBytes);
}

export function logRename(context: ConsulContext, call: ConsulCall, reason: string): void {
  warnRateLimited(
    context,
    { event: 'consul_node_renamed', from: call.caller.origin().from },
    `${reason}: if these are two nodes, give each its own ID, or none`,
    reason,
  );
}
