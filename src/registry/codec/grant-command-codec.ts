// Encodes the fields of grant commands, which follow the kind number in a positional array.
import {
  uintAt,
  type Fields,
  asFields,
  asList,
  MalformedArrayError,
  textAt,
} from '../../lib/positional.ts';
import type { AccessCommand } from '../access/apply-access.ts';
import { decodeCredential, encodeCredential, rulesAt, ruleToArray } from './grant-codec.ts';

/** The values of `MakeGrant.purpose`. Encoded by index: append only. */
const PURPOSES = ['create', 'bootstrap', 'rebootstrap'] as const;

export function accessCommandToFields(body: AccessCommand): readonly unknown[] {
  switch (body.kind) {
    case 'makeGrant': {
      const { name, credential, rules, expiresAtMs, requestId, purpose } = body;
      const head = [name, encodeCredential(credential), rules.map(ruleToArray), expiresAtMs];
      return [...head, requestId, PURPOSES.indexOf(purpose)];
    }
    case 'changeGrant':
      // For both rules and expiry, an empty list means unchanged.
      return [body.name, (body.rules ?? []).map(ruleToArray), expiryToArray(body.expiresAtMs)];
    case 'revokeGrant':
      return [body.name];
  }
}

const expiryToArray = (expiresAtMs: number | undefined): readonly number[] =>
  expiresAtMs === undefined ? [] : [expiresAtMs];

/**
 * The inverse of accessCommandToFields, except that `fields` starts with the kind number. Throws
 * MalformedArrayError on any other input.
 */
export function accessCommandFromFields(
  kind: AccessCommand['kind'],
  fields: Fields,
): AccessCommand {
  const name = textAt(fields, 1, 'grant name');
  switch (kind) {
    case 'makeGrant': {
      const purpose = PURPOSES[uintAt(asFields(fields, 7, kind), 6, 'purpose')];
      if (purpose === undefined) throw new MalformedArrayError('purpose: unknown');
      return {
        kind,
        name,
        credential: decodeCredential(fields[2]),
        rules: rulesAt(fields, 3),
        expiresAtMs: uintAt(fields, 4, 'grant expiry'),
        requestId: textAt(fields, 5, 'request id'),
        purpose,
      };
    }
    case 'changeGrant': {
      const rules = rulesAt(asFields(fields, 4, kind), 2);
      const expiry = asList(fields[3], 'grant expiry');
      return {
        kind,
        name,
        rules: rules.length === 0 ? undefined : rules,
        expiresAtMs: expiry.length === 0 ? undefined : uintAt(expiry, 0, 'grant expiry'),
      };
    }
    case 'revokeGrant':
      asFields(fields, 2, kind);
      return { kind, name };
  }
}
