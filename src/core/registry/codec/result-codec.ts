// Encodes apply results as positional arrays, for the deduplication table and for replies to the
// follower that forwarded the command.
import {
  enumeration,
  flag,
  indexed,
  list,
  optional,
  revisionField,
  struct,
  text,
  uint,
  union,
} from '../../../shared/msgpack/codec.ts';
import { PERMISSIONS } from '../model/access-rule.ts';
import type { ApplyResult, EmptiedService, Holder, Replaced } from '../model/command.ts';
import { definitionStatusCodec } from './definition-codec.ts';

const revision = revisionField;

const holder = struct<Holder>('holder', {
  namespace: text,
  instanceId: text,
  serviceName: text,
  host: text,
  port: uint,
  generation: revision,
});
const replaced = struct<Replaced>('replaced', { count: uint, reported: list(holder) });
const emptied = struct<EmptiedService>('emptied service', {
  namespace: text,
  name: text,
  instanceIds: list(text),
  count: uint,
});
const grantRejection = enumeration({
  alreadyBootstrapped: 0,
  taken: 1,
  full: 2,
  notIssuable: 3,
  exceedsIssuer: 4,
  outlivesIssuer: 5,
  issuerFull: 6,
  neededByIssued: 7,
  noToken: 8,
  tooManyTokens: 9,
  tokenReused: 10,
});
const definitionRejection = indexed([
  'version',
  'exists',
  'definitions',
  'members',
  'capacity',
  'size',
]);

export const resultCodec = union<ApplyResult>('result', {
  registered: [1, { revision, generations: list(revision), replaced: optional(replaced) }],
  deregistered: [2, { revision, existed: flag }],
  statusSet: [3, { revision }],
  expired: [4, { revision, count: uint }],
  notFound: [5, { revision }],
  generationNotCurrent: [6, { revision, current: revision }],
  requestIdReused: [7, { revision }],
  tooManyInstances: [8, { revision, limit: uint, namespace: optional(text) }],
  taken: [9, { revision, holder }],
  updated: [10, { revision, count: uint }],
  granted: [11, { revision }],
  revoked: [12, { revision, existed: flag }],
  notGranted: [13, { revision, why: grantRejection }],
  unknownCaller: [14, { revision }],
  denied: [15, { revision, permission: indexed(PERMISSIONS), resource: text }],
  definitionWritten: [16, { revision, version: uint, status: definitionStatusCodec }],
  definitionRejected: [17, { revision, why: definitionRejection, version: uint }],
  wouldEmpty: [18, { revision, service: emptied }],
});
