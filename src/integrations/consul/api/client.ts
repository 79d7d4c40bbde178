// Identifies the client of a Consul request: its token, and the address that is its agent.
import { canonicalIp } from '../../../shared/model/routing/endpoint.ts';
import type { IncomingMessage } from 'node:http';
import type { ConsulSettings } from '../../../shared/config/consul-settings.ts';
import { rangeMatcher } from '../../../shared/net/address/address-range.ts';
import { headerOf } from '../../../api/http/call.ts';
import { badRequest } from './errors.ts';

/** The token in `?token=`, X-Consul-Token or Authorization, in Consul's order; '' if absent. */
export function tokenOf(request: IncomingMessage): string {
  const { url = '' } = request;
  const start = url.indexOf('?');
  const hasParameter = start >= 0 && url.includes('token=', start);
  const inQuery = hasParameter ? new URLSearchParams(url.slice(start)).get('token')?.trim() : '';
  return inQuery || headerOf(request, 'x-consul-token') || bearerToken(request);
}

/** Other schemes, such as Basic for a reverse proxy, carry no token. */
const bearerToken = (request: IncomingMessage): string =>
  /^bearer\s+(\S.*)$/i.exec(headerOf(request, 'authorization'))?.[1] ?? '';

/**
 * Returns a function that finds a request's agent address: the client's IP address in canonical
 * form, or this node's advertised host for 127.0.0.1 and ::1. It throws 400 if a trusted proxy
 * forwards something other than an IP address.
 */
export function agentAddressReader(settings: ConsulSettings): (request: IncomingMessage) => string {
  const { proxies } = settings;
  const isProxy = proxies.length === 0 ? () => false : rangeMatcher(proxies);
  return (request) => {
    let address = agentAddress(request.socket.remoteAddress ?? '');
    if (address === undefined) throw badRequest('The connection is closed');
    // Each proxy appends its client's address. Entries before the first untrusted one, counting
    // from the end, may be forged.
    const hops = headerOf(request, 'x-forwarded-for').split(',');
    if (hops[0] !== '' && !isProxy(address) && isAgentWrite(request, settings)) {
      throw badRequest(
        `X-Forwarded-For: all clients of ${address} would be one agent: list it in --consul-proxies`,
      );
    }
    for (let hop = hops.pop(); hop && isProxy(address); hop = hops.pop()) {
      address = agentAddress(withoutPort(hop.trim()));
      if (address === undefined) throw badRequest('X-Forwarded-For: must list IP addresses');
    }
    return agentAt(address, settings);
  };
}

const isAgentWrite = ({ method, url = '' }: IncomingMessage, { agents }: ConsulSettings): boolean =>
  agents === 'per-address' && method !== 'GET' && url.startsWith('/v1/agent/');

/** The agent of the clients at a canonical IP address. */
export const agentAt = (address: string, { advertisedHost }: ConsulSettings): string =>
  address === '127.0.0.1' || address === '::1' ? advertisedHost.toLowerCase() : address;

const withoutPort = (hop: string): string =>
  hop.replace(/^(?:\[(.*)\]|([\d.]+))(?::\d+)?$/, '$1$2');

/** An IPv6 zone names an interface of this host, not the client. */
const agentAddress = (text: string): string | undefined =>
  canonicalIp(text.includes(':') ? text.replace(/%.*/, '') : text);
