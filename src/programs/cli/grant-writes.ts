// The steps that the commands share which create, change or rotate a grant.
import { allGrants, ClientError, type RegistryClient } from '../../client/index.ts';
import { ConfigError } from '../../shared/config/config-error.ts';
import { parseExpiry } from '../../shared/input/expiry.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { nearestWord } from '../../shared/text/nearest-word.ts';
import { printable } from '../../shared/text/printable.ts';
import { unquote } from '../../shared/text/unquote.ts';
import type { Grant__Output } from '../../shared/schema/gen/rollcall/v1/Grant.ts';
import type { GrantResponse__Output } from '../../shared/schema/gen/rollcall/v1/GrantResponse.ts';
import { type CliContext, CommandFailed } from './context.ts';
import { type ClientFlags, newRequestId, withClient } from './options/client-options.ts';
import { timeText } from './output/grant-table.ts';
import { jsonLine } from './output/json-output.ts';
import { openSecretFile } from './secret-file.ts';

export interface SecretFlags extends ClientFlags {
  readonly out?: string;
}

export const OUT_HELP = 'write the token to a new file that only you can read';
const SECRET_BYTES = 32;

/** Idempotency fields, so that every retry returns the same token. */
export const retryFields = (context: CliContext) => ({
  request_id: newRequestId(context),
  secret: context.randomHex(SECRET_BYTES),
});

interface CreatedGrant {
  readonly result: GrantResponse__Output;
  /** The success message for the user. */
  readonly message: string;
  /** Further lines, which follow the message. */
  readonly notes?: readonly string[];
}

/** Prints only the token to stdout, so that `> file` captures it. Other messages go to stderr. */
export async function createAndPrint(
  flags: SecretFlags,
  context: CliContext,
  send: (client: RegistryClient) => Promise<CreatedGrant>,
): Promise<void> {
  const { out, json = false } = flags;
  const file =
    out === undefined ? undefined : openSecretFile('--out', out, 'omit --out to print the token');
  try {
    const { result, message, notes = [] } = await withClient(flags, context, 'write', send);
    const { token } = result;
    if (token !== '') file?.write(`${token}\n`);
    if (json) context.print(jsonLine(file === undefined ? result : { ...result, token: '' }));
    else if (token !== '' && file === undefined) context.print(token);
    const where = out === undefined ? 'shown only once' : `in ${out}`;
    const summary = token === '' ? message : `${message}; the token is ${where}`;
    if (!json) for (const line of [summary, ...notes]) context.warn(printable(line));
  } finally {
    file?.close();
  }
}

export function notFoundText(name: string, grants: readonly Grant__Output[]): string {
  const match = nearestWord(
    name,
    grants.map((grant) => grant.name),
  );
  return printable(
    `there is no grant named ${name}${match === undefined ? '' : `: did you mean ${match}?`}`,
  );
}

export const describeGrant = (grant: Grant__Output | null): string =>
  grant === null
    ? 'done'
    : `the grant ${grant.name} allows ${grant.allow.join(' ')}${expiryText(grant)}`;

const expiryText = ({ expires_at_ms: expiry }: Grant__Output): string =>
  expiry === '0' ? '' : ` until ${timeText(expiry)}`;

export function expiryFields(
  { expires }: { readonly expires?: string },
  context: CliContext,
): object {
  if (expires === undefined) return {};
  const lifetime = parseExpiry(expires, context.runtime.unixNow());
  if (typeof lifetime === 'string') {
    throw new ConfigError(`--expires: "${unquote(expires)}" ${lifetime}`);
  }
  return { expires_in_ms: lifetime.expiresInMs, expires_at_ms: lifetime.expiresAtMs };
}

/** A rejection handler that adds the nearest name to NOT_FOUND. */
export const suggestName =
  (client: RegistryClient, name: string) =>
  async (error: unknown): Promise<never> => {
    if (!(error instanceof ClientError) || error.status !== 'NOT_FOUND') throw error;
    const { grants } = await allGrants(client);
    throw new CommandFailed(notFoundText(name, grants), EXIT.failed);
  };
