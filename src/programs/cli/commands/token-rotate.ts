// `rollcall token rotate`: replaces the token of a grant.
import { type Command, InvalidArgumentError } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { unquote } from '../../../shared/text/unquote.ts';
import { parseDuration } from '../../../shared/model/values/duration.ts';
import { type Timestamp, unixTimeOf } from '../../../shared/input/timestamp.ts';
import type { GrantResponse__Output } from '../../../shared/schema/gen/rollcall/v1/GrantResponse.ts';
import { futureTimeMessage, timestampArgument } from '../history-pages.ts';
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
  readonly leakedSince?: Timestamp;
  readonly dryRun?: true;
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
    .option('--overlap <time>', 'how long previous tokens stay valid (default: 24h)', parseOverlap)
    .option(
      '--leaked-since <time>',
      'for a leaked token: invalidate it at once, and revoke the grants that it created, rotated or widened since this time (2h, 2026-12-23T19:20 in UTC)',
      timestampArgument,
    )
    .option('--dry-run', 'list the affected grants without changing anything')
    .option('--keep-token', 'create no token, and only shorten or extend the overlap')
    .option('--expires <time>', 'new lifetime from now (90d) or expiry date (2027-06-30)')
    .option('--out <file>', OUT_HELP);
  addClientOptions(command, { namespace: false }).action((name: string, flags: RotateFlags) =>
    rotate(name, flags, context),
  );
}

async function rotate(name: string, flags: RotateFlags, context: CliContext): Promise<void> {
  const { overlap, keepToken = false, dryRun = false } = flags;
  const leakedSinceMs = leakTime(flags, context);
  if (keepToken && flags.out !== undefined)
    throw new ConfigError('--out: there is no token to write with --keep-token');
  if (keepToken && overlap === undefined)
    throw new ConfigError('--overlap: required with --keep-token, as in --overlap 0');
  const request = {
    name,
    overlap_ms: overlap ?? 0,
    no_overlap: overlap === 0,
    keep_token: keepToken,
    leaked_since_ms: leakedSinceMs,
    dry_run: dryRun,
    ...expiryFields(flags, context),
    ...retryFields(context),
  };
  await createAndPrint(flags, context, async (client) => {
    const result = await client.access.rotate(request).catch(suggestName(client, name));
    const notes = derivedNotes(name, result, flags, context);
    if (dryRun) return { result, notes, message: `dry run: the token of ${name} is unchanged` };
    const end = result.grant?.overlap_ends_at_ms ?? '0';
    const previous = end === '0' ? 'invalid' : `valid until ${timeText(end)} UTC`;
    return {
      result,
      notes,
      message: `${describeGrant(result.grant)}; previous tokens are ${previous}`,
    };
  });
}

/** Unix time; 0 without --leaked-since. */
function leakTime({ leakedSince, keepToken, overlap }: RotateFlags, context: CliContext): number {
  if (leakedSince === undefined) return 0;
  if (keepToken || overlap)
    throw new ConfigError(
      `--leaked-since: invalidates all tokens at once: remove ${keepToken ? '--keep-token' : '--overlap'}`,
    );
  const nowMs = context.runtime.unixNow();
  const sinceMs = unixTimeOf(leakedSince, nowMs);
  if (sinceMs > nowMs) throw new ConfigError(futureTimeMessage('--leaked-since', sinceMs, nowMs));
  return Math.max(1, sinceMs);
}

const MAX_NAMES = 20;

function derivedNotes(
  name: string,
  { revoked, derived }: GrantResponse__Output,
  { leakedSince, dryRun }: RotateFlags,
  { command, runtime }: CliContext,
): readonly string[] {
  const more =
    derived.length > MAX_NAMES ? ` and ${derived.length - MAX_NAMES} more (--json lists all)` : '';
  const kept =
    derived.length === 0
      ? []
      : [`these grants from ${name} stay valid: ${derived.slice(0, MAX_NAMES).join(', ')}${more}`];
  if (leakedSince === undefined)
    return kept.map(
      (line) => `${line}; after a leak, use ${command} token rotate ${name} --leaked-since TIME`,
    );
  const verb = dryRun ? 'would revoke' : 'revoked';
  return [
    ...(revoked.length === 0 ? ['no other grant'] : revoked).map((one) => `${verb} ${one}`),
    ...kept,
    `registrations and definitions are unchanged: review them with ${command} history -A --since ${new Date(Math.max(0, unixTimeOf(leakedSince, runtime.unixNow()))).toISOString()}`,
  ];
}
