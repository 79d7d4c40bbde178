// `rollcall token rotate`: replaces the token of a grant.
import { type Command, InvalidArgumentError } from 'commander';
import { requireLevel } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { unquote } from '../../../shared/lib/unquote.ts';
import { parseDuration } from '../../../shared/model/values/duration.ts';
import { ROTATION_LEVEL } from '../../../shared/model/command-levels.ts';
import type { CliContext } from '../context.ts';
import {
  createAndPrint,
  describeGrant,
  expiryFields,
  OUT_HELP,
  retryFields,
  type SecretFlags,
  suggestName,
} from '../grant-writes.ts';
import { addClientOptions, normalizeName } from '../options/client-options.ts';
import { timeText } from '../output/grant-table.ts';

interface RotateFlags extends SecretFlags {
  /** In milliseconds. */
  readonly overlap?: number;
  readonly keepToken?: true;
  readonly expires?: string;
}

const MAX_OVERLAP_MS = 30 * 24 * 3_600_000;

/** Requires a unit: 24 seconds instead of 24 hours would cut the grant's clients off. */
function parseOverlap(text: string): number {
  const ms = unquote(text) === '0' ? 0 : parseDuration(unquote(text));
  if (ms !== undefined && ms <= MAX_OVERLAP_MS) return ms;
  throw new InvalidArgumentError('It must be 0, or a time with a unit like 24h, up to 30d.');
}

export function addTokenRotate(token: Command, context: CliContext): void {
  const command = token
    .command('rotate')
    .summary('replace the token of a grant, which keeps its name and permissions')
    .argument('<name>', 'grant name', normalizeName)
    .option(
      '--overlap <time>',
      'how long previous tokens stay valid; 0 for a leaked token (default: 24h)',
      parseOverlap,
    )
    .option('--keep-token', 'create no token, and only shorten or extend the overlap')
    .option('--expires <time>', 'new lifetime from now (90d) or expiry date (2027-06-30)')
    .option('--out <file>', OUT_HELP);
  addClientOptions(command, { namespace: false }).action((name: string, flags: RotateFlags) =>
    rotate(name, flags, context),
  );
}

async function rotate(name: string, flags: RotateFlags, context: CliContext): Promise<void> {
  const { overlap, keepToken = false } = flags;
  if (keepToken && flags.out !== undefined)
    throw new ConfigError('--out: there is no token to write with --keep-token');
  if (keepToken && overlap === undefined)
    throw new ConfigError('--overlap: required with --keep-token, as in --overlap 0');
  const request = {
    name,
    overlap_ms: overlap ?? 0,
    no_overlap: overlap === 0,
    keep_token: keepToken,
    ...expiryFields(flags, context),
    ...retryFields(context),
  };
  await createAndPrint(flags, context, async (client) => {
    await requireLevel(client, { feature: 'token rotate', level: ROTATION_LEVEL });
    const result = await client.access.rotate(request).catch(suggestName(client, name));
    const end = result.grant?.overlap_ends_at_ms ?? '0';
    const previous = end === '0' ? 'invalid' : `valid until ${timeText(end)} UTC`;
    return { result, message: `${describeGrant(result.grant)}; previous tokens are ${previous}` };
  });
}
