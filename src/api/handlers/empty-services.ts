// The ListEmptyServices handler: the services that the alert reports as down, and lists omit.
import { canSee } from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import { authorizeRead, viewOf } from '../auth/principal.ts';
import type { InputOf } from '../validation/request-types.ts';
import { parseCurrentRead, parseNamespaceOrAll } from '../validation/request.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { readOptions } from './lists.ts';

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
  return node.slicer.run(
    node.registry.emptyServices(
      MAX_SERVICES,
      ({ namespace, serviceName }) =>
        (wanted === '*' || wanted === namespace) && canSee(view, namespace, serviceName),
    ),
  );
}
