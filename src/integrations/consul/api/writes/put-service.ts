// Registers a service for the agent and catalog routes: the conflicts with other instances, and the
// replacement of the mirror's copy.
import { shown } from '../../format/json-fields.ts';
import { inheritFromCopy } from '../../format/merge.ts';
import type { Registration } from '../../format/registration.ts';
import { messageOf } from '../../../../shared/lib/errors.ts';
import { NODE_SERVICE } from '../../../../shared/model/consul/stored-node.ts';
import { canSee, decodeEndpoint, type InstanceRecord } from '../../../../core/registry/index.ts';
import { viewOf } from '../../../../api/auth/principal.ts';
import { badRequest } from '../errors.ts';
import type { ConsulCall, ConsulContext } from '../route.ts';
import { putInstance, removeInstance } from './instance-writes.ts';
import { findCopy, findRecord, otherSpelling, ownedBy, type Stored, storedOf } from './lookup.ts';
import { type Snapshot, transact, type Write } from './transaction.ts';

export interface ServiceRequest {
  /** The service with the checks of the request. */
  readonly registration: Registration;
  /** Combines the request with the agent's earlier registration of the same ID. */
  readonly merge: (earlier: Registration) => Registration;
  /** Whether a new instance takes over the statuses of the mirror's copy. */
  readonly inheritsStatuses: boolean;
}

/** Resolves with whether the instance is new. */
export async function putService(
  context: ConsulContext,
  call: ConsulCall,
  request: ServiceRequest,
): Promise<boolean> {
  // Kept across attempts: a retry may find the new instance already in place.
  let copy: Stored | undefined;
  let before: InstanceRecord | undefined;
  const { id, name, agent, body } = request.registration;
  rejectReservedName(request.registration);
  const owner = { namespace: body.namespace, agent };
  const { registry, slicer } = context.node;
  await transact(context, call, async ({ principal }: Snapshot): Promise<Write> => {
    before = findRecord(context, principal, owner, id);
    const earlier = ownedBy(owner, storedOf(before))?.registration;
    // The registration of a hidden service is denied, and must not depend on its instances.
    const isVisible = canSee(viewOf(principal), body.namespace, body.serviceName);
    if (isVisible && earlier?.name !== name) checkSpelling(context, request.registration);
    if (earlier !== undefined) return putInstance(context, call, request.merge(earlier), before);
    copy = isVisible ? await slicer.run(findCopy(registry, request.registration)) : undefined;
    const registration =
      copy !== undefined && request.inheritsStatuses
        ? inheritFromCopy(request.registration, copy.registration, copy.record.health?.checks ?? [])
        : request.registration;
    return putInstance(context, call, registration, before);
  });
  if (before !== undefined) warnOfNewAddress(context, before, request.registration);
  if (copy !== undefined && copy.record.instanceId !== body.instanceId) {
    await removeCopy(context, call, copy.record);
  }
  return before === undefined;
}

export function rejectReservedName({ id, body }: Registration): void {
  if (id !== NODE_SERVICE && body.serviceName !== NODE_SERVICE) return;
  throw badRequest(`Name: ${NODE_SERVICE} is reserved for stored nodes: use another name and ID`);
}

function checkSpelling({ node }: ConsulContext, registration: Registration): void {
  const other = otherSpelling(node.registry, registration);
  if (other === undefined) return;
  const { name, body } = registration;
  throw badRequest(
    `Name: "${shown(name)}" and the registered service "${shown(other)}" both map to ${body.serviceName}: use the same spelling, or another name`,
  );
}

/** Hosts behind one NAT address are one agent, and overwrite each other's services. */
function warnOfNewAddress(
  { log }: ConsulContext,
  before: InstanceRecord,
  { agent, body: { namespace, instanceId, host } }: Registration,
): void {
  const previous = decodeEndpoint(before.encoded).host;
  if (previous === host) return;
  log.warn(
    { event: 'consul_id_replaced', namespace, instanceId, agent, host, previous },
    'a Consul service ID was registered again with another address; hosts that share an agent need distinct IDs',
  );
}

/**
 * Runs after the registration, so that a lookup sees the copy, the new instance or both. A failure
 * does not fail the request: the mirror removes a replaced copy too.
 */
async function removeCopy(
  context: ConsulContext,
  call: ConsulCall,
  copy: InstanceRecord,
): Promise<void> {
  try {
    await removeInstance(context, call, copy, 'replaced by a registration').submit();
  } catch (error) {
    const { namespace, instanceId } = copy;
    context.log.info(
      { event: 'consul_copy_kept', namespace, instanceId, detail: messageOf(error) },
      'could not remove a replaced copy of a Consul instance; the mirror will remove it',
    );
  }
}
