// The details of errors from current and released nodes, and their reference page.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Metadata, status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { missingPermission } from '../../../../src/api/auth/access-error.ts';
import { toCallFailure } from '../../../../src/api/grpc/status.ts';
import { clientErrorFrom } from '../../../../src/client/core/errors/client-error.ts';
import {
  type ErrorReason,
  SPECIFIC_REASONS,
  STATUS_CODES,
  statusOf,
} from '../../../../src/shared/model/protocol/error-catalogue.ts';
import { invalidArgument } from '../../../../src/shared/model/protocol/registry-error.ts';
import { requestError } from '../../../../src/core/node/runtime/request-error.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

const receive = (code: number, details: string, metadata = new Metadata()) =>
  clientErrorFrom(
    Object.assign(new Error(details), {
      code: status[status[code] as keyof typeof status],
      details,
      metadata,
    }),
    'a:1',
  );

const denial = { condition: 'missing_permission', permission: 'read', resource: 'shop/*' };

test.for([
  [denial, missingPermission('ci', 'read', 'shop/*')],
  [{ field: 'instances[3].port' }, invalidArgument('instances[3].port', 'is 0')],
  [{ reason: 'no_quorum', fate: 'retry' }, requestError({ code: 'noQuorum', message: '' })],
  [
    { condition: 'disk_space' },
    requestError({ code: 'resourceExhausted', message: '', exhausted: 'diskSpace' }),
  ],
] as const)('the SDK reports %o whatever the wording', ([expected, error]) => {
  const { code, fields = [] } = toCallFailure(error);
  const metadata = new Metadata();
  for (const { name, value } of fields) metadata.set(name, Buffer.from(value, 'base64'));
  expect(receive(code, 'Reworded', metadata)).toMatchObject(expected);
});

test('an error without details has no reason, whatever its text', () => {
  expect(receive(14, 'no_quorum: no leader')).toMatchObject({ reason: undefined, fate: 'unknown' });
});

test('every reason has the standard gRPC code, and a row in the reference', () => {
  const page = readFileSync(join(repositoryRoot(), 'docs/reference/errors.md'), 'utf8');
  for (const reason of Object.keys({ ...STATUS_CODES, ...SPECIFIC_REASONS }) as ErrorReason[]) {
    const { grpc, http } = STATUS_CODES[statusOf(reason)];
    expect(status[grpc]).toBe(statusOf(reason).toUpperCase());
    // These statuses always have a specific reason.
    if (reason === 'aborted' || reason === 'unavailable') continue;
    expect(page).toContain(`| \`${reason}\` | ${grpc} | ${http} |`);
  }
});
