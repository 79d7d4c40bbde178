// Infers from the result of a write which permissions the client had or lacked.
import type { ApplyResult, CommandBody } from '../../../src/core/registry/index.ts';
import { type GrantUse, AUTHENTICATED } from '../../support/checkers/access-checker.ts';
import { serviceOf } from '../plan/access-plan.ts';

export function observedPermissions(
  body: CommandBody,
  result: ApplyResult,
): Pick<GrantUse, 'allowed' | 'denied'> {
  if (result.kind === 'unknownCaller') return { allowed: [], denied: [AUTHENTICATED] };
  const needed = rightsFor(body);
  if (result.kind === 'denied') {
    // If several were needed, the result does not say which was missing.
    return { allowed: [AUTHENTICATED], denied: needed.length === 1 ? needed : [] };
  }
  // A hidden instance is reported as nonexistent.
  const isHiding =
    result.kind === 'notFound' || (result.kind === 'deregistered' && !result.existed);
  return { allowed: isHiding ? [AUTHENTICATED] : [AUTHENTICATED, ...needed], denied: [] };
}

function rightsFor(body: CommandBody): readonly string[] {
  switch (body.kind) {
    case 'register':
      return [`register ${body.item.serviceName}`];
    case 'registerBatch':
      return [...new Set(body.items.map(({ serviceName }) => `register ${serviceName}`))];
    case 'deregister':
      return ofService('deregister', body.instanceId);
    case 'setStatus':
      return ofService(body.maintenance === undefined ? 'register' : 'operate', body.instanceId);
    case 'reportCheck':
      return ofService('register', body.instanceId);
    case 'setAgentMaintenance':
    case 'expire':
    case 'recordChecks':
    case 'markMissedTtl':
    case 'allocateVirtualAddresses':
    case 'resolveDefinitions':
    case 'followNode':
    case 'makeGrant':
    case 'changeGrant':
    case 'revokeGrant':
    case 'putDefinition':
    case 'deleteDefinition':
    case 'setProtection':
    case 'startProtection':
    case 'endLastResort':
    case 'retireService':
      return [];
  }
}

function ofService(right: string, instanceId: string): readonly string[] {
  const service = serviceOf(instanceId);
  return service === undefined ? [] : [`${right} ${service}`];
}
