// Handlers for service definitions.
import { invalidArgument, RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { mapInSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import { decodePageToken, encodePageToken } from '../../core/ports/page-token.ts';
import { digestOf } from '../../core/ports/watch-token.ts';
import {
  type ApplyResult,
  canSee,
  type Definition,
  type DefinitionStatus,
  type DeleteDefinition,
  maxDefinitions,
  MAX_MEMBERS_PER_DEFINITION,
  MAX_RULES_BYTES,
  type PutDefinition,
  type Selector,
  type VersionedDefinition,
  withEffectivePolicy,
  withoutRules,
} from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import {
  authorizeRead,
  type Principal,
  resolvePrincipal,
  submitAsClient,
  viewOf,
} from '../auth/principal.ts';
import { requireReadable } from '../auth/read-denial.ts';
import { parseDefinition } from '../validation/definition.ts';
import type { ApiLimits } from '../listener/limits.ts';
import { parseCurrentRead, parseNamespaceOrAll, parsePageSize } from '../validation/request.ts';
import { defaultRead, type InputOf } from '../validation/request-types.ts';
import { checkLabel, checkText, parseNamespace } from '../../shared/model/values/text.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { forceOf, toError } from './registrations.ts';
import { rejectResumed } from './stopped-versions.ts';
import { rejectUnusedShares } from './unused-shares.ts';
import { readOptions } from './lists.ts';

type Response = MessageOf<'DefinitionResponse'>;
type Traffic = MessageOf<'DefinitionStatus'>['traffic'];
type Status = DefinitionStatus & { readonly traffic?: Traffic };
/** The result of a successful put or delete. */
type Written = Extract<ApplyResult, { readonly kind: 'definitionWritten' }>;

/** A definition has at most 16 KiB, so a full page stays below the default message limit. */
const MAX_PAGE_SIZE = 100;
const MAX_VERSIONS = 100;
/** A write waits for its follow-up entries at most this long, and this part of its deadline. */
const MAX_WAIT_MS = 10_000;
const WAIT_FRACTION = 0.8;
const POLL_MS = 10;

export async function putDefinition(
  context: CallContext,
  { definition: input, requestId, dryRun, ifAbsent, force }: InputOf<'PutDefinitionRequest'>,
  caller: Caller,
): Promise<Response> {
  const { node, limits, clock } = context;
  checkText('request_id', requestId, limits.requestIdBytes);
  if (input === undefined) throw invalidArgument('definition', 'is missing');
  const definition = parseDefinition(input, limits);
  const { version: ifVersion } = input;
  if (ifAbsent && ifVersion !== 0) {
    throw invalidArgument('if_absent', 'cannot be combined with definition.version');
  }
  // Only a dry run waits for a read. If a real write failed in a read, the error would tell the
  // client that nothing was applied, although an earlier attempt may have been.
  const principal = dryRun
    ? (await authorizeRead(context, readOptions(parseCurrentRead(defaultRead), caller), caller))
        .principal
    : await resolvePrincipal(context, caller);
  const scan = await node.slicer.run(
    node.registry.definitions.scan(
      definition,
      principal.grant?.number,
      dryRun ? Infinity : undefined,
    ),
  );
  const command = {
    kind: 'putDefinition',
    definition,
    ifVersion,
    ifAbsent,
    scan,
    memberLimit: context.limits.maxDefinitionMembers,
    ...forceOf({ force }),
  } as const;
  const author = {
    actor: principal.name,
    grant: principal.grant?.number,
    unixTimeMs: Math.floor(clock.unixNow()),
  };
  if (!force) {
    await rejectResumed(context, command, caller);
    await rejectUnusedShares(context, command, author, caller);
  }
  const { revision, version, status } = dryRun
    ? throwIfRejected(node.registry.definitions.preview(command, author), principal, context)
    : await write(context, command, requestId, caller);
  const existing = node.registry.definitions.get(definition.namespace, definition.name)?.definition;
  return response(
    revision,
    { definition: withEffectivePolicy(definition, existing), version },
    { ...status, traffic: dryRun ? await node.slicer.run(trafficOf(context, command)) : [] },
  );
}

/** Costs as much as the preview, so it starts in another slice. */
function* trafficOf({ node }: CallContext, command: PutDefinition): Steps<Traffic> {
  yield Infinity;
  return node.registry.definitions
    .previewTraffic(command)
    .toSorted((one, other) => other.before + other.after - one.before - one.after)
    .slice(0, MAX_VERSIONS);
}

export async function deleteDefinition(
  context: CallContext,
  input: InputOf<'DeleteDefinitionRequest'>,
  caller: Caller,
): Promise<Response> {
  const target = parseName(input, context.limits);
  checkText('request_id', input.requestId, context.limits.requestIdBytes);
  const command = {
    kind: 'deleteDefinition',
    ...target,
    ...(input.version > 0 && { ifVersion: input.version }),
    ...(input.version > 0 && input.withCallPolicy && { withCallPolicy: true as const }),
    ...(input.version > 0 && input.withProtection && { withProtection: true as const }),
    ...forceOf(input),
  } as const;
  if (!input.force) {
    const put = { definition: withoutRules(target), ifVersion: input.version, ifAbsent: false };
    await rejectResumed(context, put, caller);
  }
  const { revision, version, status } = await write(context, command, input.requestId, caller);
  const empty = { selector: undefined, ports: [], split: [], failover: [], minHealthy: 0 };
  const definition =
    version === 0
      ? undefined
      : {
          ...target,
          ...empty,
          version,
          status: undefined,
          callPolicy: undefined,
          ...protectionFields(undefined),
        };
  return { revision, definition, healthy: status.healthy, total: status.total };
}

export async function getDefinition(
  context: CallContext,
  input: InputOf<'GetDefinitionRequest'>,
  caller: Caller,
): Promise<Response> {
  const { namespace, name } = parseName(input, context.limits);
  const read = readOptions(parseCurrentRead(input.read), caller);
  const { principal } = await authorizeRead(context, read, caller);
  requireReadable(principal.grant, namespace, name);
  const { definitions, revision } = context.node.registry;
  const found = definitions.get(namespace, name);
  if (found === undefined || !canSee(viewOf(principal), namespace, name)) {
    throw new RegistryError('notFound', `the service ${namespace}/${name} has no definition`);
  }
  return response(revision, found, definitions.status(namespace, name));
}

export async function listDefinitions(
  context: CallContext,
  input: InputOf<'ListServicesRequest'>,
  caller: Caller,
): Promise<MessageOf<'ListDefinitionsResponse'>> {
  const { node, limits } = context;
  const namespace = parseNamespaceOrAll('namespace', input.namespace, limits);
  const pageSize = Math.min(parsePageSize(input.pageSize, limits), MAX_PAGE_SIZE);
  const read = readOptions(parseCurrentRead(input.read), caller);
  const view = viewOf((await authorizeRead(context, read, caller)).principal);
  const tokenScope = {
    clusterUuid: node.status().clusterUuid,
    selectorDigest: digestOf(JSON.stringify(['definitions', namespace])),
  };
  const [afterNamespace = '', afterName = ''] =
    input.pageToken === '' ? [] : decodePageToken(input.pageToken, tokenScope, 2).position;
  const { definitions, revision } = node.registry;
  const remaining = definitions
    .list(namespace)
    .filter(({ definition: one }) => canSee(view, one.namespace, one.name))
    .filter(({ definition: one }) =>
      one.namespace === afterNamespace ? one.name > afterName : one.namespace > afterNamespace,
    );
  const page = remaining.slice(0, pageSize).map((found) => ({
    found,
    status: definitions.status(found.definition.namespace, found.definition.name),
  }));
  const last = remaining.length > pageSize ? page.at(-1)?.found.definition : undefined;
  const position = last && [last.namespace, last.name];
  return {
    revision,
    definitions: await node.slicer.run(
      mapInSteps(page, ({ found, status }) => definitionMessage(found, status)),
    ),
    nextPageToken:
      position === undefined ? '' : encodePageToken(tokenScope, { revision, position }),
  };
}

function parseName(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  { labelBytes }: ApiLimits,
): { readonly namespace: string; readonly name: string } {
  checkLabel('name', name, labelBytes);
  return { namespace: parseNamespace('namespace', namespace, labelBytes), name };
}

async function write(
  context: CallContext,
  command: PutDefinition | DeleteDefinition,
  requestId: string,
  caller: Caller,
): Promise<Written> {
  const { result, principal } = await submitAsClient(
    context,
    { command, requestId },
    caller,
    (options) => context.node.writes.execute(command, options),
  );
  const written = throwIfRejected(result, principal, context);
  if (!written.status.incomplete) return written;
  return completed(
    context,
    command.kind === 'putDefinition' ? command.definition : command,
    written,
    caller,
  );
}

/**
 * Waits for the follow-up entries of a write. The write is committed, so whatever ends the wait
 * early, the client gets its result, marked as incomplete.
 */
async function completed(
  context: CallContext,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  written: Written,
  caller: Caller,
): Promise<Written> {
  const {
    clock,
    node: { registry },
  } = context;
  const { signal, deadline = Infinity } = caller.cancellable();
  const endMs = clock.now() + Math.min(MAX_WAIT_MS, WAIT_FRACTION * (deadline - clock.now()));
  try {
    // A follower may get the result before it has applied the entry.
    await authorizeRead(
      context,
      { ...readOptions(parseCurrentRead(defaultRead), caller), deadline: endMs },
      caller,
    );
  } catch (error) {
    if (error instanceof RegistryError) return written;
    throw error;
  }
  while (registry.definitions.isPending(namespace, name)) {
    if (signal.aborted || clock.now() >= endMs) return written;
    await new Promise<void>((resolve) => {
      clock.after(POLL_MS, resolve);
    });
  }
  return {
    ...written,
    revision: registry.revision,
    status: registry.definitions.status(namespace, name),
  };
}

function throwIfRejected(result: ApplyResult, principal: Principal, context: CallContext): Written {
  if (result.kind === 'definitionWritten') return result;
  if (result.kind !== 'definitionRejected') throw toError(result, principal);
  const { why, version } = result;
  const current =
    version === 0 ? 'there is no such definition' : `the current version is ${version}`;
  const { level } = context.node.registry;
  const others = ', less half of what other namespaces use';
  const remedy = 'narrow the definitions, or raise max_definition_members';
  const messages = {
    exists: 'name: the service already has a definition',
    version: `version: does not match: ${current}`,
    definitions: `limit: too many service definitions in the namespace, limit ${maxDefinitions(level)}${others}`,
    size: `limit: the service definitions of the namespace are too large, limit ${MAX_RULES_BYTES} bytes${others}`,
    members: `limit: the definition would copy or reweight too many instances, limit ${MAX_MEMBERS_PER_DEFINITION}`,
    capacity: `limit: the namespace has used up its copies, including the reserve for min_healthy: ${remedy}`,
  };
  if (why === 'exists') throw new RegistryError('alreadyExists', messages[why], { field: 'name' });
  const condition = why === 'version' ? 'version_mismatch' : undefined;
  throw new RegistryError('failedPrecondition', messages[why], { condition });
}

const response = (revision: number, found: VersionedDefinition, status: Status): Response => ({
  revision,
  definition: definitionMessage(found, status),
  healthy: status.healthy,
  total: status.total,
});

const definitionMessage = (
  { definition, version }: VersionedDefinition,
  status: Status,
): MessageOf<'Definition'> => ({
  ...definition,
  callPolicy: definition.callPolicy,
  ...protectionFields(definition.protection),
  selector: definition.selector && selectorMessage(definition.selector),
  split: definition.split.map(({ selector, percent }) => ({
    selector: selectorMessage(selector),
    percent,
  })),
  version,
  status: { traffic: [], ...status },
});

function protectionFields(
  protection: Definition['protection'],
): Pick<MessageOf<'Definition'>, 'protect' | 'lastResortMs'> {
  if (protection === undefined) return { protect: 'unspecified', lastResortMs: 0 };
  const { isOn, lastResortMs } = protection;
  return { protect: isOn === undefined ? 'default' : isOn ? 'on' : 'off', lastResortMs };
}

/** Omits the namespace, so that the definition can be reused in another namespace. */
const selectorMessage = (selector: Selector): MessageOf<'Selector'> => ({
  ...selector,
  namespace: '',
  metadata: Object.fromEntries(selector.metadata),
});
