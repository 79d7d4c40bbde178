// `rollcall certs renew`: renews the operator's certificate and those of all members. Every step
// compares expiry dates and only extends them, so runs may overlap or be interrupted.
import { existsSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { checkServerIdentity } from 'node:tls';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { openTls } from '../../../shared/config/open-tls.ts';
import { splitAddress } from '../../../shared/net/address/address.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { printable } from '../../../shared/text/printable.ts';
import { cleanPath } from '../../../shared/text/unquote.ts';
import { expiryOf } from '../../../shared/net/tls/renewal.ts';
import { certificatePaths, readCertificate } from '../certificate-files.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { OPERATOR } from '../init/host-files.ts';
import { DAY_MS } from '../make-certificates.ts';
import { queryCluster } from '../node-responses.ts';
import { type ClientFlags, tlsPathsOf, withClient } from '../options/client-options.ts';
import { jsonLine } from '../output/json-output.ts';
import {
  isDue,
  issuedTo,
  type RenewalPolicy,
  renewFile,
  validUntil,
} from './issued-certificates.ts';
import { type Outcome, type Renewal, renewNode, type Target } from './renew-node.ts';

interface Result extends Partial<Outcome> {
  readonly name: string;
  readonly error?: string;
}

const resultOf = (name: string, work: Promise<Outcome>): Promise<Result> =>
  work.then(
    (outcome) => ({ name, ...outcome }),
    (error: unknown) => ({ name, error: messageOf(error) }),
  );

export async function renewCluster(
  flags: ClientFlags & { readonly ssh?: true; readonly sshUser?: string },
  policy: RenewalPolicy,
  context: CliContext,
): Promise<void> {
  const paths = tlsPathsOf(flags, context);
  if (paths === undefined)
    throw new ConfigError("--tls-ca: required: load the cluster's operator.env");
  const caMs = expiryOf(policy.issuer.certificate);
  const caProblem = `the CA is only ${validUntil(caMs)}, and no certificate outlasts it: rotate it (docs/operations/tls.md)`;
  if (caMs <= context.runtime.unixNow()) throw new CommandFailed(caProblem, EXIT.failed);
  const operator = certificatePaths(policy.directory, OPERATOR).certificate;
  const own = [operator, cleanPath(paths.keyPair?.cert.from ?? operator)].map((path) =>
    resolve(path),
  );
  // First, because the calls to the nodes present it.
  const results = await Promise.all(
    [...new Set(own)]
      .filter((path) => existsSync(path))
      .map((path) => resultOf(basename(path, '.crt'), renewOwn(path, policy, context))),
  );
  try {
    await withClient(flags, context, 'idempotent', async (client) => {
      const files = openTls(paths);
      const sshUser = flags.sshUser ?? (flags.ssh && 'root');
      results.push(...(await renewMembers({ ...policy, context, client, files, sshUser })));
    });
    if (caMs < context.runtime.unixNow() + policy.days * DAY_MS)
      results.push({ name: 'ca', error: caProblem });
  } finally {
    report(results, flags, context);
  }
  warnOfOtherClients(policy.directory, results, context);
  const failed = results.filter(({ error }) => error !== undefined).map(({ name }) => name);
  if (failed.length > 0)
    throw new CommandFailed(`the renewal is incomplete: ${failed.join(', ')}`, EXIT.failed);
}

async function renewOwn(
  path: string,
  policy: RenewalPolicy,
  context: CliContext,
): Promise<Outcome> {
  const beforeMs = expiryOf(readCertificate(path));
  const expiresAtMs = expiryOf(await renewFile(path, policy, context));
  return { expiresAtMs, isRenewed: expiresAtMs !== beforeMs, ports: [] };
}

/** The CA's directory also has removed nodes, so the cluster must name its members. */
async function renewMembers(renewal: Renewal): Promise<readonly Result[]> {
  const results = new Map<string, Result>();
  const fallback = endpointTargets(renewal);
  for (;;) {
    const { members, problem } = await findMembers(renewal);
    // After an expiry, no node responds before it is renewed.
    const next = (members ?? fallback).find(({ id }) => !results.has(id));
    if (next !== undefined) results.set(next.id, await resultOf(next.id, renewNode(next, renewal)));
    else if (members !== undefined) return members.flatMap(({ id }) => results.get(id) ?? []);
    else return [...results.values(), { name: 'members', error: `cannot list them: ${problem}` }];
  }
}

async function findMembers({
  client,
}: Renewal): Promise<{ readonly members?: readonly Target[]; readonly problem?: string }> {
  // On a slow host, the first connection can outlast the short timeout of the query.
  const first = client.endpoints.map((endpoint) => client.status(endpoint, client.timeoutMs));
  await Promise.any(first).catch(() => undefined);
  const responses = await queryCluster(client);
  const [newest] = responses
    .flatMap(({ status }) => (status?.members.length ? status : []))
    .toSorted((a, b) => Number(b.membership_index) - Number(a.membership_index));
  if (newest === undefined) {
    const isDenied = responses.some(({ status }) => status?.withheld.includes('members'));
    return {
      problem: isDenied
        ? 'use a token with operate:*'
        : responses[0]?.problem || 'no node has joined a cluster',
    };
  }
  const members = newest.members.map(({ node_id: id, client_address: advertised }) => ({
    id,
    endpoint: responses.find(({ status }) => status?.node_id === id)?.endpoint ?? advertised,
  }));
  return { members };
}

/** The endpoints whose host is in exactly one node certificate. */
function endpointTargets({ client, directory }: Renewal): readonly Target[] {
  const issued = issuedTo('node', directory);
  return client.endpoints.flatMap((endpoint) => {
    const { host } = splitAddress(endpoint);
    const matches = issued.filter(
      ([, one]) => checkServerIdentity(host, one.toLegacyObject()) === undefined,
    );
    return matches.length === 1 ? matches.map(([id]) => ({ id, endpoint })) : [];
  });
}

/** Their files are on hosts that this command does not know. */
function warnOfOtherClients(
  directory: string,
  results: readonly Result[],
  context: CliContext,
): void {
  for (const [name, certificate] of issuedTo('client', directory)) {
    if (!isDue(certificate, context.runtime.unixNow()) || results.some((one) => one.name === name))
      continue;
    context.warn(
      `the client certificate ${name} is only ${validUntil(expiryOf(certificate))}: run ${context.command} certs issue ${name} --replace and copy it, or delete its files`,
    );
  }
}

function report(results: readonly Result[], { json }: ClientFlags, context: CliContext): void {
  const certificates = results.map(
    ({ name, isRenewed = false, expiresAtMs = 0, ports = [], error = '' }) => ({
      name,
      renewed: isRenewed,
      expires_at_ms: String(expiresAtMs),
      verified_ports: ports,
      error,
    }),
  );
  if (json === true) return context.print(jsonLine({ certificates }));
  for (const {
    name,
    renewed,
    expires_at_ms: expiry,
    verified_ports: ports,
    error,
  } of certificates) {
    const served = ports.length === 0 ? '' : `, verified on the ${ports.join(' and the ')} port`;
    if (error !== '') context.warn(printable(`${name}: ${error}`));
    else
      context.print(
        printable(
          `${name}: ${renewed ? 'renewed' : 'unchanged'}, ${validUntil(Number(expiry))}${served}`,
        ),
      );
  }
}
