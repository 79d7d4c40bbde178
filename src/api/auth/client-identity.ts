// Identifies the client of a lookup for `rollcall callers`. What it declares is only ever displayed.
import type { Socket } from 'node:net';
import { unescape } from 'node:querystring';
import { StringDecoder } from 'node:string_decoder';
import {
  type ClientIdentity,
  type KeyedClient,
  keyedClient,
  type LookupApi,
} from '../../core/ports/callers.ts';
import type { ServiceScope } from '../../core/ports/watch-hub.ts';
import { printable } from '../../shared/text/printable.ts';
import { MAX_CLIENT_NAME_BYTES } from '../../shared/model/callers/client-header.ts';
import { maskTokens } from '../../shared/model/access/token-text.ts';
import type { CallContext, Caller } from './caller.ts';

export type Declaration = Pick<ClientIdentity, 'name' | 'software'>;

/** The client of each connection's last lookup, so that a repeated one builds nothing. */
const latest = new WeakMap<Socket, { readonly header: string; readonly client: KeyedClient }>();
/** The header of each connection's last registration. */
const registrants = new WeakMap<Socket, string>();

/** Truncates instead of rejecting, because a lookup must not fail for the client's name. */
export function declaredText(text: string): string {
  const safe = printable(maskTokens(text.slice(0, 2 * MAX_CLIENT_NAME_BYTES).trim()));
  return new StringDecoder().write(Buffer.from(safe).subarray(0, MAX_CLIENT_NAME_BYTES));
}

/** An SDK takes its name from its first registration, which may follow its watches. */
export function noteRegistrant({ socket, clientHeader }: Caller): void {
  if (socket !== undefined && clientHeader) registrants.set(socket, clientHeader);
}

/** `grant` is the name of the client's grant, if it has one. */
export function clientOf(caller: Caller, api: LookupApi, grant: string | undefined): KeyedClient {
  const { socket, clientHeader = '' } = caller;
  const header =
    (clientHeader.startsWith(';') && socket && registrants.get(socket)) || clientHeader;
  const principal = grant ?? caller.origin().actor;
  const known = socket && latest.get(socket);
  if (known?.header === header && known.client.api === api && known.client.principal === principal)
    return known.client;
  const [name = '', software = ''] =
    header === '' ? [] : header.split(';', 2).map((part) => declaredText(unescape(part)));
  const client = keyedClient({ name, principal, address: caller.origin().from, api, software });
  if (socket !== undefined) latest.set(socket, { header, client });
  return client;
}

export function recordLookup(
  { node }: CallContext,
  client: KeyedClient,
  { namespace, services, view }: ServiceScope,
): void {
  if (services.length === 0) node.lookups.record(client, namespace, '*', view);
  for (const service of services) node.lookups.record(client, namespace, service, view);
}
