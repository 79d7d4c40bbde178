// Validation of membership requests: member names, addresses and incarnations.
import { addressProblem, parseAddress } from '../../shared/config/address.ts';
import { formatAddress, isWildcard } from '../../shared/net/address/address.ts';
import { type NodeId, nodeId } from '../../shared/lib/ids.ts';
import { invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import type { Member } from '../../core/ports/peer-protocol.ts';
import type { MemberInput } from './request-types.ts';
import { checkLabel, checkPort, checkText } from '../../shared/model/values/text.ts';

/** Matches --node-id (shared/config/schema.ts); not configurable. */
const NODE_ID_BYTES = 63;
/** A host of 253 bytes, brackets, colon and port. */
const ADDRESS_BYTES = 261;
const INCARNATION = /^[0-9a-f]{32}$/;

/** A new member is always a learner, regardless of the request. */
export function parseAddMember(input: MemberInput | undefined): Member {
  if (input === undefined) throw invalidArgument('member', 'is missing');
  checkLabel('member.node_id', input.nodeId, NODE_ID_BYTES);
  const peer = parseDialAddress('member.peer_address', input.peerAddress);
  const client = parseDialAddress('member.client_address', input.clientAddress);
  if (peer === client)
    throw invalidArgument('member.client_address', 'must differ from peer_address');
  const { incarnation } = input;
  if (incarnation !== '' && !INCARNATION.test(incarnation)) {
    throw invalidArgument('member.incarnation', 'must be 32 lower-case hex digits');
  }
  return {
    nodeId: nodeId(input.nodeId),
    incarnation,
    peerAddress: peer,
    clientAddress: client,
    learner: true,
  };
}

/** Validates an address that peers or clients connect to, and returns its canonical form. */
function parseDialAddress(field: string, text: string): string {
  if (text === '') throw invalidArgument(field, 'is empty');
  checkText(field, text, ADDRESS_BYTES);
  const address = parseAddress(text);
  if (address === undefined) throw invalidArgument(field, addressProblem(text));
  checkPort(field, address.port);
  if (isWildcard(address.host))
    throw invalidArgument(field, 'is not an address that other hosts can connect to');
  return formatAddress(address);
}

export function parseMemberId(text: string): NodeId {
  checkLabel('node_id', text, NODE_ID_BYTES);
  return nodeId(text);
}
