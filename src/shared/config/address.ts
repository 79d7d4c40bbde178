// Parses and validates host:port addresses from flags and files.
import { isIPv6 } from 'node:net';
import type { Address } from '../net/address/address.ts';
import { invalidCharacter } from '../model/values/invalid-character.ts';

const HOST = /^[A-Za-z0-9]([A-Za-z0-9._-]{0,251}[A-Za-z0-9])?$/;

/** Returns undefined unless the text is `host:port` or `[ipv6]:port` with a port of 0 to 65535. */
export function parseAddress(text: string): Address | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text);
  if (match === null) return undefined;
  const [, bracketed, plain, digits] = match;
  const port = Number(digits);
  if (port > 65_535) return undefined;
  if (bracketed !== undefined) return isIPv6(bracketed) ? { host: bracketed, port } : undefined;
  return plain !== undefined && HOST.test(plain) ? { host: plain, port } : undefined;
}

/** Explains why parseAddress rejected the text and how to fix it, without echoing the text. */
export function addressProblem(text: string): string {
  const usage = 'use host:port, or [address]:port for IPv6';
  if (text === '') return `is empty: ${usage}`;
  if (/^[a-z][a-z0-9+.-]*:\/\//i.test(text)) return `has a scheme: ${usage}`;
  if (/:\d+[\s;]+\S/.test(text)) {
    return 'has no comma between two addresses: use host:port,host:port';
  }
  if (isIPv6(text) || /:.*:\d+$/.test(text.replace(/^\[[^\]]*\]/, ''))) {
    return `is an IPv6 address without brackets or port: ${usage}`;
  }
  const [, host = text, port] = /^(.*):([^:\]]*)$/.exec(text) ?? [];
  if (port === undefined || port === '') return `has no port: ${usage}`;
  if (!/^\d{1,5}$/.test(port) || Number(port) > 65_535) return 'has a port that is not 0 to 65535';
  const bad = invalidCharacter(host, /[A-Za-z0-9._-]/);
  return bad === undefined ? `is not an address: ${usage}` : `has ${bad} in its host: ${usage}`;
}
