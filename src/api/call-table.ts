// The table of unary RPCs, from which the gRPC and HTTP servers and /openapi.json are built
// (docs/development/source.md). Heartbeat, ListInstances, ListServices and the streams are
// hand-written for each protocol.
import { defined } from '../shared/lib/assert.ts';
import type { Message, Protos, Rpcs } from '../shared/schema/messages.ts';
import { publicSchema } from '../shared/schema/protos.ts';
import { type ServiceName, serviceNames } from '../shared/schema/service-names.ts';
import { endAgentMaintenance, listAgentMaintenance } from './handlers/agents.ts';
import type { Caller } from './auth/caller.ts';
import {
  deleteDefinition,
  getDefinition,
  listDefinitions,
  putDefinition,
} from './handlers/definitions.ts';
import { renewCertificate } from './handlers/certificate.ts';
import { diagnostics } from './handlers/diagnostics.ts';
import { listEmptyServices, retireService } from './handlers/empty-services.ts';
import { explain } from './handlers/explain.ts';
import { grantHistory } from './handlers/grant-history.ts';
import { rotateGrant } from './handlers/grant-rotation.ts';
import { listGrants } from './handlers/grant-list.ts';
import { bootstrap, changeGrant, createGrant, revokeGrant } from './handlers/grants.ts';
import { history } from './handlers/history.ts';
import { listHostNames } from './handlers/hosts.ts';
import { getInstance } from './handlers/instance.ts';
import { addMember, promoteMember, removeMember, transferLeadership } from './handlers/members.ts';
import { type StatusContext, statusFor } from './handlers/node-status.ts';
import {
  endLastResort,
  getProtection,
  previewRemoval,
  setProtection,
} from './handlers/protection.ts';
import {
  deregister,
  register,
  registerBatch,
  reportCheck,
  setStatus,
} from './handlers/registrations.ts';
import type { Input } from './validation/request-types.ts';
import { listCallers } from './handlers/callers.ts';

type Handler<Request, Response> = (
  context: StatusContext,
  input: Request,
  caller: Caller,
) => Promise<Response>;

/**
 * OpenAPI summaries by method and path. A path parameter `:name` fills the request's string field
 * of the same name.
 */
type HttpRoutes = Readonly<Record<`${'GET' | 'POST' | 'PUT' | 'DELETE'} /${string}`, string>>;

export interface UnaryCall {
  readonly service: ServiceName;
  readonly rpc: keyof Rpcs;
  /** The names of the request and response messages in the .proto files. */
  readonly request: keyof Protos;
  readonly response: keyof Protos;
  /** Loosely typed here, because `row()` has already type-checked it against both messages. */
  readonly handler: Handler<never, object>;
  readonly routes: HttpRoutes;
}

const { registry, cluster, access, definitions } = serviceNames;

export const unaryCalls: readonly UnaryCall[] = [
  row(registry, 'Register', register, { 'POST /register': 'Registers or updates an instance.' }),
  row(registry, 'RegisterBatch', registerBatch, {
    'POST /register/batch': 'Registers several instances atomically.',
  }),
  row(registry, 'Deregister', deregister, {
    'DELETE /instances/:instance_id': 'Deregisters an instance.',
  }),
  row(registry, 'SetStatus', setStatus, {
    'PUT /instances/:instance_id/status': 'Sets the status or the maintenance mode of an instance.',
  }),
  row(registry, 'ReportCheck', reportCheck, {
    'PUT /instances/:instance_id/checks/:check':
      'Reports the status of a check and restarts its TTL.',
  }),
  row(registry, 'GetInstance', getInstance, {
    'GET /instances/:instance_id': 'Returns one instance.',
  }),
  row(registry, 'History', history, {
    'GET /history':
      'Lists registry changes with their actor, time, source address and reason, newest first.',
  }),
  row(registry, 'Explain', explain, {
    'GET /explain/:instance_id': 'Explains why an instance does or does not get traffic.',
    'GET /services/:service_name/explain':
      'Explains which instances of a service get no traffic, and why.',
  }),
  row(registry, 'ListEmptyServices', listEmptyServices, {
    'GET /empty-services': 'Lists the services that are down because they have no instance.',
  }),
  row(registry, 'RetireService', retireService, {
    'DELETE /empty-services/:service_name': 'Retires a service that has no instance.',
  }),
  row(registry, 'ListCallers', listCallers, {
    'GET /callers': 'Lists the clients that have looked services up.',
  }),
  row(registry, 'ListHostNames', listHostNames),
  row(registry, 'ListAgentMaintenance', listAgentMaintenance, {
    'GET /agents/maintenance': 'Lists the agents that are in maintenance mode.',
  }),
  row(registry, 'EndAgentMaintenance', endAgentMaintenance, {
    'DELETE /agents/:agent/maintenance': 'Ends the maintenance mode of an agent.',
  }),
  row(definitions, 'PutDefinition', putDefinition, {
    'PUT /definitions/:name': 'Creates or replaces a service definition.',
  }),
  row(definitions, 'DeleteDefinition', deleteDefinition, {
    'DELETE /definitions/:name': 'Removes a service definition and its copies.',
  }),
  row(definitions, 'GetDefinition', getDefinition, {
    'GET /definitions/:name': 'Returns a service definition with its status and instance counts.',
  }),
  row(definitions, 'ListDefinitions', listDefinitions, {
    'GET /definitions': 'Lists service definitions.',
  }),
  row(definitions, 'GetProtection', getProtection, {
    'GET /protection': "Returns the cluster's default for protection, and the last resorts.",
  }),
  row(definitions, 'SetProtection', setProtection, {
    'PUT /protection': "Changes the cluster's default for protection.",
  }),
  row(definitions, 'EndLastResort', endLastResort, {
    'DELETE /last-resorts/:name': 'Ends the last resort of a service.',
  }),
  row(definitions, 'PreviewRemoval', previewRemoval, {
    'POST /protection/preview':
      'Lists the services whose traffic goes only to the given instances.',
  }),
  row(
    cluster,
    'Status',
    async (context, input, caller) => statusFor(context, caller, input.withUuid),
    {
      'GET /cluster': 'Returns the status of this node and the members that it knows.',
    },
  ),
  row(cluster, 'Diagnostics', diagnostics),
  row(cluster, 'RenewCertificate', renewCertificate),
  row(cluster, 'AddMember', addMember),
  row(cluster, 'PromoteMember', promoteMember),
  row(cluster, 'RemoveMember', removeMember),
  row(cluster, 'TransferLeadership', transferLeadership),
  row(access, 'Bootstrap', bootstrap),
  row(access, 'ListGrants', listGrants, {
    'GET /tokens': 'Lists grants and their permissions. Never returns tokens.',
  }),
  row(access, 'GrantHistory', grantHistory, {
    'GET /tokens/history':
      'Returns the audit log of created, changed and revoked grants, newest first.',
  }),
  row(access, 'CreateGrant', createGrant, {
    'POST /tokens': 'Creates a grant. The token is returned only in this response.',
  }),
  row(access, 'ChangeGrant', changeGrant, {
    'PUT /tokens/:name': 'Changes the permissions of a grant, with immediate effect.',
  }),
  row(access, 'RotateGrant', rotateGrant, {
    'POST /tokens/:name/rotate':
      'Replaces the token of a grant. It is returned only in this response.',
  }),
  row(access, 'RevokeGrant', revokeGrant, {
    'DELETE /tokens/:name':
      'Revokes a grant: its requests are rejected and its streams are closed.',
  }),
];

function row<Rpc extends keyof Rpcs>(
  service: ServiceName,
  rpc: Rpc,
  handler: Handler<Input<Rpcs[Rpc]['request']>, Message<Rpcs[Rpc]['response'], number | null>>,
  routes: HttpRoutes = {},
): UnaryCall {
  const { methods } = publicSchema().lookupService(service);
  const method = defined(methods[rpc], `${service} has no method ${rpc}`);
  const request = method.requestType as keyof Protos;
  const response = method.responseType as keyof Protos;
  return { service, rpc, request, response, handler, routes };
}
