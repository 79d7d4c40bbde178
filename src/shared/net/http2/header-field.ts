// Header fields and the HPACK static table (RFC 7541, appendix A).

export interface HeaderField {
  readonly name: string;
  /** Latin-1: one character per byte. */
  readonly value: string;
}

/** Per-field overhead in table and header list sizes (RFC 7541, 4.1; RFC 9113, 6.5.2). */
export const FIELD_OVERHEAD_BYTES = 32;

const STATIC_TABLE_TEXT = `:authority
:method GET
:method POST
:path /
:path /index.html
:scheme http
:scheme https
:status 200
:status 204
:status 206
:status 304
:status 400
:status 404
:status 500
accept-charset
accept-encoding gzip, deflate
accept-language
accept-ranges
accept
access-control-allow-origin
age
allow
authorization
cache-control
content-disposition
content-encoding
content-language
content-length
content-location
content-range
content-type
cookie
date
etag
expect
expires
from
host
if-match
if-modified-since
if-none-match
if-range
if-unmodified-since
last-modified
link
location
max-forwards
proxy-authenticate
proxy-authorization
range
referer
refresh
retry-after
server
set-cookie
strict-transport-security
transfer-encoding
user-agent
vary
via
www-authenticate`;

/** The static table. HPACK indices start at 1. */
export const STATIC_TABLE: readonly HeaderField[] = STATIC_TABLE_TEXT.split('\n').map((line) => {
  const [name = ''] = line.split(' ', 1);
  return { name, value: line.slice(name.length + 1) };
});
