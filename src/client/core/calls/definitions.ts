// Reads service definitions, and changes part of one with compare-and-swap.
import type {
  Definition,
  Definition__Output,
} from '../../../shared/schema/gen/rollcall/v1/Definition.ts';
import type { DefinitionResponse__Output } from '../../../shared/schema/gen/rollcall/v1/DefinitionResponse.ts';
import { ClientError } from '../errors/client-error.ts';
import type { RegistryClient } from '../registry-client.ts';
import { backoffMs } from './retry.ts';
import { hasSettings } from '../../../shared/model/routing/call-policy.ts';
import { hasProtection, hasRules } from '../../../shared/model/routing/definition-rules.ts';
import type { VersionShare } from '../../../shared/model/routing/split-traffic.ts';

export interface DefinitionUpdate {
  readonly namespace: string;
  readonly name: string;
  /** Returns the new definition, given the stored one. It is called again after a conflict. */
  readonly modify: (stored: Definition) => Definition;
  /** Runs before `modify`, and rejects to leave the definition unchanged. */
  readonly check?: (stored: Definition, client: RegistryClient) => Promise<void>;
}

export interface UpdateResult {
  /** `absent`: there was no definition, and the update did not need one. */
  readonly outcome: 'created' | 'updated' | 'unchanged' | 'removed' | 'absent';
  readonly before: Definition__Output | undefined;
  readonly response: DefinitionResponse__Output;
  /** Empty without a split. */
  readonly traffic: readonly VersionShare[];
}

export interface UpdateOptions {
  readonly dryRun: boolean;
  /** See PutDefinitionRequest.force. Default: false. */
  readonly force?: boolean;
  readonly newRequestId: () => string;
}

const MAX_ATTEMPTS = 12;

/**
 * Reads, modifies and writes a definition, and starts over if another client changed it meanwhile.
 * A definition that is left without any rule is deleted. Rejects with a ClientError.
 */
export async function updateDefinition(
  client: RegistryClient,
  update: DefinitionUpdate,
  options: UpdateOptions,
): Promise<UpdateResult> {
  const { runtime } = client;
  for (let attempts = 1; ; attempts++) {
    try {
      return await attemptUpdate(client, update, options);
    } catch (error) {
      if (!isConflict(error) || attempts === MAX_ATTEMPTS) throw error;
      await runtime.sleep(backoffMs(attempts, () => runtime.random()));
    }
  }
}

async function attemptUpdate(
  client: RegistryClient,
  { namespace, name, modify, check }: DefinitionUpdate,
  { dryRun, force = false, newRequestId }: UpdateOptions,
): Promise<UpdateResult> {
  const found = await findDefinition(client, namespace, name);
  const before = found?.definition ?? undefined;
  const version = before?.version ?? '0';
  await check?.(before ?? {}, client);
  const definition = { ...modify(before ?? {}), namespace, name, version, status: null };
  const hadPolicy = hasSettings(before?.call_policy);
  // Only an empty policy removes the stored one.
  if (!hasSettings(definition.call_policy)) definition.call_policy = hadPolicy ? {} : null;
  const hadProtection = hasProtection(before ?? {});
  if (!hasProtection(definition)) definition.protect = hadProtection ? 'DEFAULT' : 'UNSPECIFIED';
  if (!hasRules(definition) && found === undefined)
    return { outcome: 'absent', before, response: NO_DEFINITION, traffic: [] };
  const put = { definition, force, if_absent: before === undefined };
  // A delete has no dry run, but a put without rules has the same effect.
  const preview =
    dryRun || definition.split?.length || before?.split.length
      ? await client.definitions.put({ ...put, dry_run: true }).catch(rethrowAsNotApplied)
      : NO_DEFINITION;
  const traffic = preview.definition?.status?.traffic ?? [];
  if (!hasRules(definition) && found !== undefined) {
    const request = {
      namespace,
      name,
      version,
      with_call_policy: hadPolicy,
      with_protection: hadProtection,
      force,
      request_id: newRequestId(),
    };
    const response = dryRun ? found : await client.definitions.delete(request);
    return { outcome: 'removed', before, response, traffic };
  }
  const response = dryRun
    ? preview
    : await client.definitions.put({ ...put, request_id: newRequestId() });
  const change = response.definition?.version === version ? 'unchanged' : 'updated';
  return { outcome: before === undefined ? 'created' : change, before, response, traffic };
}

const NO_DEFINITION = { revision: '0', definition: null, healthy: 0, total: 0 };

export async function findDefinition(
  client: RegistryClient,
  namespace: string,
  name: string,
): Promise<DefinitionResponse__Output | undefined> {
  try {
    return await client.definitions.get({ namespace, name });
  } catch (error) {
    if (error instanceof ClientError && error.status === 'NOT_FOUND') return undefined;
    return rethrowAsNotApplied(error);
  }
}

/** A read or a dry run has changed nothing, even if it timed out. */
function rethrowAsNotApplied(error: unknown): never {
  if (!(error instanceof ClientError) || error.fate !== 'unknown') throw error;
  throw new ClientError(error.message, { fate: 'retry', status: error.status, cause: error });
}

const isConflict = (error: unknown): boolean =>
  error instanceof ClientError &&
  (error.status === 'ALREADY_EXISTS' || error.condition === 'version_mismatch');
