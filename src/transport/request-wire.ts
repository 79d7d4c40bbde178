// Wire encoding of the lookups that a follower sends to the leader: an instance's last heartbeat,
// and authentication of a client.
import {
  bytesAt,
  uintAt,
  type Fields,
  asFields,
  flagAt,
  asList,
  textAt,
} from '../lib/positional.ts';
import type {
  AuthRequest,
  AuthResponse,
  LastHeartbeatRequest,
  LastHeartbeatResponse,
} from '../ports/peer-protocol.ts';
import { loadGrant, type Authentication, storeGrant } from '../registry/index.ts';

type RequestFrame = LastHeartbeatRequest | LastHeartbeatResponse | AuthRequest | AuthResponse;

/** Returns the fields that follow the frame kind and id. */
export function requestToFields(frame: RequestFrame): Fields {
  switch (frame.kind) {
    case 'lastHeartbeatRequest':
      return [frame.namespace, frame.instanceId];
    case 'lastHeartbeatResponse':
      // Rounded, because the decoder accepts only integers.
      return [frame.unixTimeMs && Math.round(frame.unixTimeMs)];
    case 'authRequest': {
      const { digest, actor, from } = frame.credentials;
      return [digest, actor, from];
    }
    case 'authResponse':
      return [frame.authentication && authenticationToArray(frame.authentication)];
  }
}

/** `fields` is the whole frame, including its kind and id. */
export function requestFromFields(kind: RequestFrame['kind'], fields: Fields): RequestFrame {
  const id = uintAt(fields, 1, `${kind}.id`);
  switch (kind) {
    case 'lastHeartbeatRequest':
      asFields(fields, 4, kind);
      return {
        kind,
        id,
        namespace: textAt(fields, 2, `${kind}.namespace`),
        instanceId: textAt(fields, 3, `${kind}.instanceId`),
      };
    case 'lastHeartbeatResponse':
      asFields(fields, 3, kind);
      return {
        kind,
        id,
        unixTimeMs: fields[2] === null ? undefined : uintAt(fields, 2, `${kind}.unixTimeMs`),
      };
    case 'authRequest':
      asFields(fields, 5, kind);
      return {
        kind,
        id,
        credentials: {
          digest: textAt(fields, 2, `${kind}.digest`),
          actor: textAt(fields, 3, `${kind}.actor`),
          from: textAt(fields, 4, `${kind}.from`),
        },
      };
    case 'authResponse':
      asFields(fields, 3, kind);
      return {
        kind,
        id,
        authentication: fields[2] === null ? undefined : authenticationFromArray(fields[2]),
      };
  }
}

/** Encodes whether access control is enabled, and the name and content of the client's grant. */
const authenticationToArray = ({ enabled, grant }: Authentication): Fields =>
  grant === undefined ? [enabled] : [enabled, grant.name, storeGrant(grant)];

function authenticationFromArray(value: unknown): Authentication {
  const fields = asList(value, 'authentication');
  const enabled = flagAt(fields, 0, 'authentication.enabled');
  if (fields.length === 1) return { enabled, grant: undefined };
  asFields(fields, 3, 'authentication');
  const name = textAt(fields, 1, 'authentication.name');
  return { enabled, grant: loadGrant(name, bytesAt(fields, 2, 'authentication.grant')) };
}
