// Token parsing from the authorization header, with stray characters from scripts and files.
import { expect, test } from 'vitest';
import { Credentials, digestOfToken, formatToken } from '../../../../src/api/auth/credentials.ts';

const token = formatToken(Buffer.alloc(32, 7));
const parse = (header: string): unknown => new Credentials(() => header).token;

test.for([
  [`Bearer ${token}`],
  [`bearer  ${token} `],
  [token],
  [`Bearer "${token}"`],
  // A UTF-8 byte order mark, as Node.js decodes it in a header.
  [`Bearer \u00ef\u00bb\u00bf${token}`],
  [`Authorization: Bearer ${token}`],
] as const)('extracts the token from %s', ([header]) => {
  expect(parse(header)).toEqual({ kind: 'token', digest: digestOfToken(token) });
});

test('reports a token of the wrong length as incomplete, and other text as not a token', () => {
  for (const other of [`${token}x`, token.slice(0, -1)]) {
    const problem = 'is not a complete token: expected rct_ followed by 43 characters';
    expect(parse(`Bearer ${other}`)).toEqual({ kind: 'malformed', problem });
  }
  expect(parse('Basic eDp5')).toMatchObject({ kind: 'malformed' });
  expect(parse('')).toEqual({ kind: 'none' });
});
