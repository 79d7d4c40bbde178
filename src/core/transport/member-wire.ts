// Wire encoding of members and membership requests as positional arrays. The format may only be
// extended, and the golden files in test/unit/core/transport/golden verify it.
import {
  convert,
  flag,
  inline,
  type Layout,
  list,
  nodeIdField,
  refine,
  struct,
  text,
  union,
} from '../../shared/msgpack/codec.ts';
import type { NodeId } from '../../shared/lib/ids.ts';
import { asFields } from '../../shared/msgpack/positional.ts';
import {
  MAX_LOG_LOSSES,
  type MemberChange,
  type MemberIdentity,
  type MemberOutcome,
} from '../ports/peer-protocol.ts';
import { failureLayout } from './failure-wire.ts';

export const identityLayout: Layout<MemberIdentity> = {
  nodeId: nodeIdField,
  incarnation: text,
  peerAddress: text,
  clientAddress: text,
};

/** The former incarnations (data directory ids) of a node that lost its log. */
export const incarnations = refine(
  list(text),
  (lost) => lost.length <= MAX_LOG_LOSSES,
  `too many, limit ${MAX_LOG_LOSSES}`,
);

const member = struct('member', { ...identityLayout, learner: flag });
const replace = struct('replace', { member: inline('member', identityLayout), lost: incarnations });

export const memberChangeCodec = union<MemberChange>('change', {
  add: [0, { member }],
  promote: [1, { nodeId: nodeIdField }],
  remove: [2, { nodeId: nodeIdField }],
  transfer: [
    3,
    {
      nodeId: convert(
        text,
        (id: NodeId | '') => id,
        (id) => id as NodeId | '',
      ),
    },
  ],
  // Its fields are in a nested array.
  replace: [
    4,
    {
      encode: (change) => [replace.encode(change)],
      decode: (wire, what) => replace.decode(asFields(wire, 1, what)[0]),
    },
  ],
});

export const memberOutcomeCodec = union<MemberOutcome>('outcome', {
  done: [0, { members: list(member) }],
  failed: [1, failureLayout],
});
