// Resume and page tokens: round trips, and rejection of anything else.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { revision } from '../../../../src/shared/lib/ids.ts';
import { decodePageToken, encodePageToken } from '../../../../src/core/ports/page-token.ts';
import {
  decodeResumeToken,
  digestOf,
  encodeResumeToken,
  selectorDigest,
} from '../../../../src/core/ports/watch-token.ts';
import { forAll } from '../../../support/properties.ts';
import { selector } from '../node/catalogue.ts';

const clusterUuid = '0123456789abcdef0123456789abcdef';
const digest = digestOf('a selector');
const point = { clusterUuid, selectorDigest: digest, revision: revision(77), more: false };
const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** All single-character changes of `token`, and some changes of length. */
function garbledForms(token: string): string[] {
  const forms = [token.slice(0, -1), `${token}A`, token.slice(1), `${token}=`, ` ${token}`, ''];
  for (let offset = 0; offset < token.length; offset++) {
    for (const character of `${ALPHABET}+/é`) {
      if (character === token[offset]) continue;
      forms.push(token.slice(0, offset) + character + token.slice(offset + 1));
    }
  }
  return forms;
}

describe('a resume token', () => {
  test('round-trips every revision and flag', async () => {
    const anyRevision = fc.maxSafeNat().map(revision);
    await forAll([anyRevision, fc.boolean()], { numRuns: 100 }, (at, more) => {
      const token = encodeResumeToken({ ...point, revision: at, more });
      const decoded = decodeResumeToken(token, digest);
      expect(decoded).toEqual({
        ...point,
        revision: at,
        more,
        selectorDigest: Buffer.from(digest),
      });
    });
  });

  test('is rejected if any character is changed, and the error names the field', () => {
    const bad = expect.objectContaining({ code: 'invalidArgument', field: 'resume_token' });
    for (const form of garbledForms(encodeResumeToken(point))) {
      expect(() => decodeResumeToken(form, digest), form).toThrow(bad);
    }
  });

  test('for another selector is rejected with that reason', () => {
    const token = encodeResumeToken(point);
    expect(() => decodeResumeToken(token, digestOf('another'))).toThrow(/another selector/);
  });

  test('from a node without a cluster belongs to no cluster', () => {
    const token = encodeResumeToken({ ...point, clusterUuid: '' });
    expect(decodeResumeToken(token, digest).clusterUuid).toBe('0'.repeat(32));
  });

  test('is bound to the canonical selector, regardless of order', () => {
    const one = selector({ services: ['s0', 's1'], tags: ['x', 'y'] });
    const same = selector({ services: ['s0', 's1'], tags: ['y', 'x'] });
    const other = selector({ services: ['s0'], tags: ['x', 'y'] });
    expect(selectorDigest(one)).toEqual(selectorDigest(same));
    expect(selectorDigest(one)).not.toEqual(selectorDigest(other));
  });
});

describe('a page token', () => {
  const list = { clusterUuid, selectorDigest: digest };
  const page = { revision: revision(5), position: ['default', 's0', 'a:b.c_d-E'] };
  const bad = expect.objectContaining({ code: 'invalidArgument', field: 'page_token' });

  test('round-trips revision and position', () => {
    expect(decodePageToken(encodePageToken(list, page), list, 3)).toEqual(page);
    const ofServices = { revision: revision(0), position: ['default', 's0'] };
    expect(decodePageToken(encodePageToken(list, ofServices), list, 2)).toEqual(ofServices);
  });

  test('stays within its length limit with the longest names', () => {
    const longest = { ...page, position: ['n'.repeat(63), 's'.repeat(63), 'i'.repeat(128)] };
    expect(decodePageToken(encodePageToken(list, longest), list, 3)).toEqual(longest);
  });

  test('is rejected if any character is changed, as is a token of the other kind', () => {
    const token = encodePageToken(list, page);
    for (const form of garbledForms(token)) {
      expect(() => decodePageToken(form, list, 3), form).toThrow(bad);
    }
    expect(() => decodePageToken(encodeResumeToken(point), list, 3)).toThrow(bad);
    expect(() => decodePageToken(token, list, 2)).toThrow(bad);
    expect(() => decodePageToken('A'.repeat(5000), list, 3)).toThrow(bad);
  });

  test('is rejected for another list, and is a failed precondition for another cluster', () => {
    const token = encodePageToken(list, page);
    const otherList = { ...list, selectorDigest: digestOf('another') };
    const otherCluster = { ...list, clusterUuid: 'f'.repeat(32) };
    expect(() => decodePageToken(token, otherList, 3)).toThrow(bad);
    expect(() => decodePageToken(token, otherCluster, 3)).toThrow(
      expect.objectContaining({ code: 'failedPrecondition' }),
    );
  });
});
