// `rollcall token …`: manages access tokens and other grants.
import type { Command } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { allGrants, ClientError, type RegistryClient } from '../../../client/index.ts';
import { withSecretFile } from '../../../core/storage/data-dir/access-proof.ts';
import { parseAddressRange } from '../../../shared/net/address/address-range.ts';
import { unquote } from '../../../shared/text/unquote.ts';
import {
  addClientOptions,
  type ClientFlags,
  normalizeName,
  normalizeNames,
  newRequestId,
  collect,
  withClient,
} from '../options/client-options.ts';
import {
  grantsBeforeWrite,
  visibleGrants,
  warnIfNoAdminLeft,
  warnOfAnonymousAdmins,
  warnOfCreatedGrants,
  warnOfOtherAdmins,
} from '../admin-grants.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { adoptionFields, adoptOption } from '../options/adopted-secret.ts';
import { impactLines, isUnused } from '../output/grant-impact.ts';
import { grantTable } from '../output/grant-table.ts';
import { jsonLine } from '../output/json-output.ts';
import { printable } from '../../../shared/text/printable.ts';
import {
  createAndPrint,
  describeGrant,
  expiryFields,
  notFoundText,
  OUT_HELP,
  retryFields,
  type SecretFlags,
  suggestName,
} from '../grant-writes.ts';
import { addTokenRotate } from './token-rotate.ts';
import { addTokenHistory } from './token-history.ts';

interface BootstrapFlags extends SecretFlags {
  readonly dataDir?: string;
}

interface PermissionFlags extends SecretFlags {
  readonly allow?: readonly string[];
  readonly expires?: string;
}

interface CreateFlags extends PermissionFlags {
  readonly name: string;
  readonly like?: string;
  readonly adopt?: string;
  readonly certificate?: true;
  readonly network?: readonly string[];
}

const ALLOW_HELP =
  'PERMISSIONS:NAMESPACE/SERVICE, such as register,deregister:payments/*. Permissions are ' +
  'read, register, deregister, operate, all, delegate (issue narrower tokens), ' +
  'backup (snapshot save only) and, for a network, dns (DNS queries only); ' +
  'read:* covers all namespaces; may be repeated';
const EXPIRES_HELP = 'lifetime (90d) or expiry date (2027-06-30) (default: never expires)';

export function addToken(program: Command, context: CliContext): void {
  const token = program
    .command('token')
    .summary('manage access tokens')
    .description(
      'Manage access tokens. Access control is off until `token bootstrap` creates the admin token.',
    );
  addBootstrap(token, context);
  const create = token
    .command('create')
    .summary('grant access to a token, client certificate or network')
    // Accepted for consistency with `change` and `revoke`.
    .argument('[name]', 'same as --name', normalizeName)
    .option(
      '--name <name>',
      'name of the principal, recorded with each change it makes',
      normalizeName,
    )
    .option('--allow <rules>', ALLOW_HELP, collect)
    .option('--like <name>', 'copy the permissions of this grant', normalizeName)
    .option('--expires <time>', EXPIRES_HELP)
    .addOption(adoptOption())
    .option(
      '--certificate',
      'grant access to the client certificate with this name instead of creating a token',
    )
    .option(
      '--network <range>',
      'grant access to clients in this range (10.0.0.0/8, or any), including DNS clients',
      collect,
    )
    .option('--out <file>', OUT_HELP);
  addClientOptions(create, { namespace: false })
    .allowExcessArguments()
    .action((nameArg: string | undefined, flags: CreateFlags) => {
      rejectExtraArgs(create.args.slice(flags.name === undefined ? 1 : 0), create.args);
      return createGrant({ ...flags, name: grantName(nameArg, flags) }, context);
    });
  const change = token
    .command('change')
    .summary('change the permissions or expiry of a grant, effective immediately')
    .argument('<name>', 'grant name', normalizeName)
    .option('--allow <rules>', `replaces all current rules: ${ALLOW_HELP}`, collect)
    .option('--expires <time>', 'new lifetime from now (90d) or expiry date (2027-06-30)');
  addClientOptions(change, { namespace: false })
    .allowExcessArguments()
    .action((name: string, flags: PermissionFlags) => {
      rejectExtraArgs(change.args.slice(1), change.args);
      return changeGrant(name, flags, context);
    });
  addTokenRotate(token, context);
  const list = token.command('list').summary('list grants and their permissions');
  addClientOptions(list, { namespace: false }).action((flags: ClientFlags) =>
    listGrants(flags, context),
  );
  addTokenHistory(token, context);
  addRevoke(token, context);
}

function addBootstrap(token: Command, context: CliContext): void {
  const bootstrap = token
    .command('bootstrap')
    .summary('enable access control and create the admin token')
    .description(
      'Create the admin token, named bootstrap, which has all permissions. From then on, ' +
        "unauthenticated requests are rejected. Run this command on a node's host, or anywhere " +
        'with the operator.env of rollcall init.',
    )
    .option(
      '--data-dir <dir>',
      'data directory of a node running on this host; use it to replace a lost token',
    )
    .option('--out <file>', OUT_HELP);
  addClientOptions(bootstrap, { namespace: false }).action((flags: BootstrapFlags) =>
    bootstrapToken(flags, context),
  );
}

function addRevoke(token: Command, context: CliContext): void {
  const revoke = token
    .command('revoke')
    .summary('revoke grants and those that they issued, and close their streams')
    .argument('<name...>', 'one or more grant names', normalizeNames);
  addClientOptions(revoke, { namespace: false }).action(
    (names: readonly string[], flags: ClientFlags) => revokeAll(names, flags, context),
  );
}

const isNetwork = (arg: string): boolean => parseAddressRange(arg) !== undefined;

/** Rejects extra arguments, which are usually option values or a name containing spaces. */
function rejectExtraArgs(extra: readonly string[], args: readonly string[]): void {
  const value = extra.find((arg) => isNetwork(arg) || arg.includes(':'));
  if (value === undefined && args.length < 2) return;
  const option = value !== undefined && isNetwork(value) ? '--network' : '--allow';
  const problem =
    value === undefined
      ? `name: "${args.join(' ')}" contains spaces: use ${args.join('-')}`
      : `${option}: repeat the flag for each value: ${option} ${value}`;
  throw new ConfigError(problem);
}

function grantName(nameArg: string | undefined, { name = nameArg }: Partial<CreateFlags>): string {
  if (name === undefined) throw new ConfigError('--name: required, as in --name payment');
  if (nameArg === undefined || nameArg === name) return name;
  throw new ConfigError(`--name: conflicts with the name argument: ${nameArg}`);
}

async function bootstrapToken(flags: BootstrapFlags, context: CliContext): Promise<void> {
  const retryKeys = retryFields(context);
  const { dataDir } = flags;
  // Do not load a token: ROLLCALL_TOKEN may name a token file that was lost, or the file that --out
  // is about to write.
  await createAndPrint({ ...flags, anonymous: true }, context, async (client) => {
    warnOfAnonymousAdmins(await grantsBeforeWrite(client), context);
    if (dataDir === undefined) {
      const response = await client.access.bootstrap(retryKeys);
      return {
        result: response,
        message:
          'access control is on: clients without a token get only the permissions of their certificate or network',
      };
    }
    // The node compares this value, sent as `proof`, with the file in its data directory.
    const fileSecret = context.randomHex(FILE_SECRET_BYTES);
    const result = await withSecretFile(dataDir, fileSecret, () =>
      client.access.bootstrap({ ...retryKeys, proof: fileSecret }),
    );
    warnOfOtherAdmins(result.other_admins, context);
    return {
      result,
      message: 'access control is on, and any earlier bootstrap token is now invalid',
    };
  });
}

/** Length of the random value that proves write access to a node's data directory. */
const FILE_SECRET_BYTES = 32;

async function createGrant(flags: CreateFlags, context: CliContext): Promise<void> {
  const { name, like, certificate, network = [] } = flags;
  if (certificate === true && network.length > 0) {
    throw new ConfigError('--network: cannot be combined with --certificate: create two grants');
  }
  const credential =
    certificate === true ? 'CERTIFICATE' : network.length > 0 ? ('NETWORK' as const) : 'TOKEN';
  if (credential !== 'TOKEN' && flags.out !== undefined) {
    throw new ConfigError(`--out: there is no token to write with --${credential.toLowerCase()}`);
  }
  if ((flags.allow === undefined) === (like === undefined)) {
    const problem =
      like === undefined ? 'required, as in read:*' : 'cannot be combined with --like';
    throw new ConfigError(`--allow: ${problem}`);
  }
  const expiry = expiryFields(flags, context);
  const adopted = adoptionFields(flags.adopt, context);
  await createAndPrint(flags, context, async (client) => {
    const allow = like === undefined ? [...(flags.allow ?? [])] : await fetchRules(client, like);
    const networks = network
      .flatMap((text) => unquote(text).split(','))
      .filter((text) => text !== '');
    const request = { name, allow, proof: credential, networks, ...expiry } as const;
    const result = await client.access.create({ ...request, ...adopted, ...retryFields(context) });
    warnOfAnonymousAdmins(result.grant === null ? [] : [result.grant], context);
    return { result, message: describeGrant(result.grant) };
  });
}

async function fetchRules(client: RegistryClient, name: string): Promise<string[]> {
  const { grants } = await allGrants(client);
  const found = grants.find((grant) => grant.name === name);
  if (found !== undefined) return found.allow;
  throw new CommandFailed(`--like: ${notFoundText(name, grants)}`, EXIT.failed);
}

async function changeGrant(
  name: string,
  flags: PermissionFlags,
  context: CliContext,
): Promise<void> {
  const expiry = expiryFields(flags, context);
  if (flags.allow === undefined && flags.expires === undefined) {
    throw new ConfigError('--allow: required unless --expires is set');
  }
  await withClient(flags, context, 'write', async (client) => {
    const allow = [...(flags.allow ?? [])];
    const request = { name, allow, ...expiry, request_id: newRequestId(context) };
    const result = await client.access.change(request).catch(suggestName(client, name));
    warnOfAnonymousAdmins(result.grant === null ? [] : [result.grant], context);
    const message = printable(describeGrant(result.grant));
    context.print(flags.json === true ? jsonLine(result) : message);
    if (flags.json !== true)
      for (const line of impactLines(name, result.impact)) context.warn(line);
  });
}

async function listGrants(flags: ClientFlags, context: CliContext): Promise<void> {
  await withClient(flags, context, 'idempotent', async (client) => {
    const result = await allGrants(client);
    if (flags.json === true) return context.print(jsonLine(result));
    if (result.grants.length > 0)
      context.print(grantTable(result.grants, context.runtime.unixNow()));
    const isAccessControlOn = result.closed;
    if (!isAccessControlOn) {
      context.warn(`access control is off: enable it with ${context.command} token bootstrap`);
    }
  });
}

/** Returns undefined for an invalid name, so that the remaining names are still revoked. */
async function revokeOne(
  client: RegistryClient,
  request: Parameters<RegistryClient['access']['revoke']>[0],
): Promise<Awaited<ReturnType<RegistryClient['access']['revoke']>> | undefined> {
  try {
    return await client.access.revoke(request);
  } catch (error) {
    if (error instanceof ClientError && error.status === 'INVALID_ARGUMENT') return undefined;
    throw error;
  }
}

async function revokeAll(
  names: readonly string[],
  flags: ClientFlags,
  context: CliContext,
): Promise<void> {
  await withClient(flags, context, 'write', async (client) => {
    // List the grants first: a client that revokes its own token cannot do so afterwards.
    const before = await grantsBeforeWrite(client);
    const unknown: string[] = [];
    const issued = new Set<string>();
    for (const name of names) {
      if (issued.has(name)) continue;
      const result = await revokeOne(client, { name, request_id: newRequestId(context) });
      if (result?.existed !== true) unknown.push(name);
      if (result === undefined) continue;
      if (flags.json === true) context.print(jsonLine(result));
      else if (result.existed) context.print(`revoked ${name}`);
      for (const one of result.issued) {
        issued.add(one);
        if (flags.json !== true) context.print(`revoked ${one}, which ${name} had issued`);
      }
      // No node counts the DNS clients of a network grant.
      const isNetworkGrant = before.some((one) => one.name === name && one.networks.length > 0);
      if (flags.json !== true && (isNetworkGrant || !isUnused(result.impact)))
        for (const line of impactLines(name, result.impact)) context.warn(line);
    }
    warnOfCreatedGrants(before, names, context);
    warnIfNoAdminLeft(before, names, context);
    if (unknown.length === 0) return;
    // Fail on unknown names, so that a typo does not leave a leaked token valid unnoticed. Listing
    // fails if the client has revoked its own token.
    const grants = await visibleGrants(client);
    throw new CommandFailed(
      unknown.map((name) => notFoundText(name, grants)).join('; '),
      EXIT.failed,
    );
  });
}
