// Builds in time slices what `apply` would otherwise compute in one pass over a large service. The
// applier runs the steps between two entries, so the state does not change meanwhile. Skipping them
// cannot change a result.
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { checkAccess } from '../commands/command-table.ts';
import type { Command, CommandBody, ResolveDefinitions } from '../model/command.ts';
import { type Definition, withoutRules } from '../model/definition.ts';
import { prepareCohorts } from '../routing/cohorts.ts';
import { hasExcerpt, prepareExcerpt } from '../routing/excerpt.ts';
import { MAX_SCAN_IDS, prepareSelection } from '../routing/selection.ts';
import { definedServices, findStored } from '../state/defined-services.ts';
import type { RegistryState } from '../state/registry-state.ts';

export function* prepareStored(state: RegistryState): Steps<void> {
  for (const { stored } of definedServices(state.definitions))
    yield* prepareIndexes(state, stored.definition);
}

/** Hot path: returns undefined for most commands. */
export function prepareCommand(
  state: RegistryState,
  { header, body }: Command,
): Steps<void> | undefined {
  const { kind } = body;
  const isWrite = kind === 'putDefinition' || kind === 'deleteDefinition';
  const hasWork = isWrite
    ? checkAccess(state, body, header.grant) === undefined
    : kind === 'resolveDefinitions' || state.definitions.unindexed.size > 0;
  return hasWork ? prepare(state, body) : undefined;
}

function* prepare(state: RegistryState, body: CommandBody): Steps<void> {
  const { unindexed } = state.definitions;
  for (const service of unindexed) {
    unindexed.delete(service);
    yield* prepareIndexes(state, service.stored.definition);
  }
  if (body.kind === 'putDefinition') {
    yield* prepareIndexes(state, body.definition);
    yield* prepareSelection(state.catalog, body.definition, body.scan);
  }
  // A deleted definition is resolved as one without rules.
  if (body.kind === 'deleteDefinition') yield* prepareIndexes(state, withoutRules(body));
  if (body.kind === 'resolveDefinitions') yield* prepareScans(state, body);
}

function* prepareIndexes(state: RegistryState, definition: Definition): Steps<void> {
  yield* prepareCohorts(state, definition);
  yield* prepareExcerpt(state, definition);
}

function* prepareScans(state: RegistryState, { services }: ResolveDefinitions): Steps<void> {
  for (const { namespace, name, scan } of services) {
    const definition = findStored(state.definitions, namespace, name)?.definition;
    if (definition === undefined || scan === undefined) continue;
    // With an excerpt, the resolver leaves the writes after a partial scan to the next scan.
    if (scan.instanceIds.length <= MAX_SCAN_IDS || !hasExcerpt(state, definition))
      yield* prepareSelection(state.catalog, definition, scan);
  }
}
