// Rejects a split with a new share that no healthy instance can take. The other subsets would get
// that traffic, so a canary could get far more than its percentage.
import { isDeepStrictEqual } from 'node:util';
import { splitFields } from '../../core/explain/definition-text.ts';
import type { DefinitionTable, PutDefinition } from '../../core/registry/index.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { unusedShareProblem } from '../../shared/model/routing/split-traffic.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import { authorizeRead } from '../auth/principal.ts';
import { defaultRead } from '../validation/request-types.ts';
import { parseCurrentRead } from '../validation/request.ts';
import { readOptions } from './lists.ts';

type Author = Parameters<DefinitionTable['preview']>[1];

/** Reads this node's state: an instance can fail right after the write in any case. */
export async function rejectUnusedShares(
  context: CallContext,
  command: PutDefinition,
  author: Author,
  caller: Caller,
): Promise<void> {
  if (command.definition.split.length === 0) return;
  const find = () => context.node.slicer.run(findProblem(context, command, author));
  if ((await find()) === '') return;
  // A follower may not yet have applied the subset's registrations, or an earlier attempt.
  await authorizeRead(context, readOptions(parseCurrentRead(defaultRead), caller), caller);
  const problem = await find();
  if (problem === '') return;
  throw new RegistryError(
    'failedPrecondition',
    `split: ${problem}: correct the split, start the instances first, or use force`,
    { condition: 'unused_share' },
  );
}

function* findProblem(
  { node }: CallContext,
  command: PutDefinition,
  author: Author,
): Steps<string> {
  const { definition } = command;
  const { namespace, name, split } = definition;
  const storedSplit = () => node.registry.definitions.get(namespace, name)?.definition.split ?? [];
  if (isDeepStrictEqual(splitFields(storedSplit(), []), splitFields(split, []))) return '';
  const scan = yield* node.registry.definitions.scan(definition, author.grant, Infinity);
  const { definitions } = node.registry;
  const preview = definitions.preview({ ...command, scan }, author);
  // The write reports any other rejection itself.
  if (preview.kind !== 'definitionWritten') return '';
  const problem = unusedShareProblem(
    splitFields(storedSplit(), definitions.status(namespace, name).splitHealthy),
    splitFields(split, preview.status.splitHealthy),
  );
  // A dry run continues with another preview, which starts in a slice of its own.
  yield Infinity;
  return problem;
}
