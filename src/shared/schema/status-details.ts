// Codec for the grpc-status-details-bin trailer of gRPC's richer error model: a google.rpc.Status
// with ErrorInfo, RetryInfo and BadRequest.
import protobuf from 'protobufjs';

/** Name of the metadata key; gRPC treats keys that end in -bin as binary. */
export const STATUS_DETAILS_KEY = 'grpc-status-details-bin';
/** ErrorInfo.domain of all Rollcall errors. */
const ERROR_DOMAIN = 'rollcall';

interface FieldViolation {
  /** Path of the field, as in `instances[3].metadata`. */
  readonly field: string;
  /** Human-readable description of the problem. */
  readonly description: string;
}

export interface StatusDetails {
  /** The gRPC status code. */
  readonly code: number;
  readonly message: string;
  /** ErrorInfo.reason: the word the status message starts with. */
  readonly reason: string;
  /** ErrorInfo.metadata, if it has entries. Empty values are not sent. */
  readonly metadata?: Readonly<Record<string, string | undefined>>;
  /** The retry delay from RetryInfo, if the status has one. */
  readonly retryAfterMs?: number;
  /** The invalid fields from BadRequest, if the status has any. */
  readonly violations?: readonly FieldViolation[];
}

/**
 * The detail messages of google/rpc/error_details.proto. Duration is wire-compatible with
 * google.protobuf.Duration, and nested to avoid importing another file.
 */
export const errorDetailTypes = protobuf.parse(
  `syntax = "proto3";
  package google.rpc;
  message ErrorInfo { string reason = 1; string domain = 2; map<string, string> metadata = 3; }
  message RetryInfo {
    Duration retry_delay = 1;
    message Duration { int64 seconds = 1; int32 nanos = 2; }
  }
  message BadRequest {
    repeated FieldViolation field_violations = 1;
    message FieldViolation { string field = 1; string description = 2; }
  }`,
  { keepCase: true },
).root;

const statusType = protobuf
  .parse(
    `syntax = "proto3";
    message Status { int32 code = 1; string message = 2; repeated Any details = 3; }
    message Any { string type_url = 1; bytes value = 2; }`,
  )
  .root.lookupType('Status');

interface Status {
  readonly code: number;
  readonly message: string;
  readonly details: readonly { readonly typeUrl: string; readonly value: Uint8Array }[];
}

interface Details {
  readonly ErrorInfo: Pick<StatusDetails, 'reason' | 'metadata'> & { readonly domain: string };
  readonly RetryInfo: { readonly retry_delay: { seconds: number; nanos: number } | null };
  readonly BadRequest: { readonly field_violations: readonly FieldViolation[] };
}

const TYPE_PREFIX = 'type.googleapis.com/google.rpc.';

const pack = <Name extends keyof Details>(name: Name, detail: Details[Name]) => ({
  typeUrl: TYPE_PREFIX + name,
  value: errorDetailTypes.lookupType(name).encode(detail).finish(),
});

function unpack<Name extends keyof Details>(status: Status, name: Name): Details[Name] | undefined {
  const any = status.details.findLast(({ typeUrl }) => typeUrl === TYPE_PREFIX + name);
  return any && (decode(errorDetailTypes.lookupType(name), any.value) as Details[Name]);
}

const decode = (type: protobuf.Type, bytes: Uint8Array): object =>
  type.toObject(type.decode(bytes), { longs: Number, defaults: true });

/** Encodes the value of the trailer. */
export function encodeStatusDetails(status: StatusDetails): Buffer {
  const { code, message, reason, retryAfterMs, violations } = status;
  const metadata = Object.fromEntries(Object.entries(status.metadata ?? {}).filter(([, v]) => v));
  const details = [pack('ErrorInfo', { reason, domain: ERROR_DOMAIN, metadata })];
  if (retryAfterMs !== undefined) {
    const seconds = Math.floor(retryAfterMs / 1000);
    const nanos = Math.round((retryAfterMs % 1000) * 1e6);
    details.push(pack('RetryInfo', { retry_delay: { seconds, nanos } }));
  }
  if (violations !== undefined) details.push(pack('BadRequest', { field_violations: violations }));
  return Buffer.from(statusType.encode({ code, message, details }).finish());
}

/** Decodes the trailer, skipping unknown details. Undefined if it is not a google.rpc.Status. */
export function decodeStatusDetails(bytes: Uint8Array): StatusDetails | undefined {
  try {
    const status = decode(statusType, bytes) as Status;
    // protobufjs does not check wire types, so it can read other bytes as an impossible code.
    if (status.code < 0) return undefined;
    const { reason = '', metadata = {} } = unpack(status, 'ErrorInfo') ?? {};
    const delay = unpack(status, 'RetryInfo')?.retry_delay;
    const violations = unpack(status, 'BadRequest')?.field_violations;
    return {
      code: status.code,
      message: status.message,
      reason,
      ...(Object.keys(metadata).length > 0 && { metadata }),
      ...(delay && { retryAfterMs: delay.seconds * 1000 + delay.nanos / 1e6 }),
      ...(violations && { violations }),
    };
  } catch {
    return undefined;
  }
}
