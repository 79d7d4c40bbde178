// Handlers for services without instances, which the alert reports as down and lists omit.
import { canSee } from '../../core/registry/index.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { checkLabel, checkText, parseNamespace } from '../../shared/model/values/text.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { authorizeRead, viewOf } from '../auth/principal.ts';
import type { InputOf } from '../validation/request-types.ts';
import { parseCurrentRead, parseNamespaceOrAll } from '../validation/request.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { readOptions } from './lists.ts';
import { submit, toError } from './registrations.ts';
import { runQuery } from './run-query.ts';

const MAX_SERVICES = 1000;

export async function listEmptyServices(
  context: CallContext,
  input: InputOf<'ListEmptyServicesRequest'>,
  caller: Caller,
): Promise<MessageOf<'ListEmptyServicesResponse'>> {
  const { node, limits } = context;
  const wanted = parseNamespaceOrAll('namespace', input.namespace, limits);
  const read = readOptions(parseCurrentRead(input.read), caller);
  const view = viewOf((await authorizeRead(context, read, caller)).principal);
  return runQuery(
    context,
    caller,
    node.registry.emptyServices(
      MAX_SERVICES,
      ({ namespace, serviceName }) =>
        (wanted === '*' || wanted === namespace) && canSee(view, namespace, serviceName),
    ),
  );
}

export async function retireService(
  context: CallContext,
  { serviceName: name, definitionVersion, ...input }: InputOf<'RetireServiceRequest'>,
  caller: Caller,
): Promise<MessageOf<'RetireServiceResponse'>> {
  const { labelBytes, requestIdBytes } = context.limits;
  checkText('request_id', input.requestId, requestIdBytes);
  checkLabel('service_name', name, labelBytes);
  const namespace = parseNamespace('namespace', input.namespace, labelBytes);
  const command = { kind: 'retireService', namespace, name, definitionVersion } as const;
  const { result, principal } = await submit(context, command, input.requestId, caller);
  const service = `${namespace}/${name}`;
  if (result.kind === 'updated') return { revision: result.revision };
  if (result.kind === 'notFound')
    throw new RegistryError('notFound', `no such service: ${service}`);
  if (result.kind === 'tooManyInstances') {
    throw new RegistryError(
      'failedPrecondition',
      `service_name: ${service} has instances: stop or deregister them first, and end a last resort with rollcall protect --end-last-resort`,
    );
  }
  if (result.kind !== 'definitionRejected') throw toError(result, principal);
  const problem =
    result.version === 0
      ? 'has no definition: omit the version'
      : `has a definition, now at version ${result.version}: confirm that version to delete it`;
  throw new RegistryError('failedPrecondition', `definition_version: ${service} ${problem}`, {
    condition: 'version_mismatch',
  });
}
