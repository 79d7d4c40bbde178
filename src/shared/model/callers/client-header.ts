// The header in which a client declares its name and software: `checkout; node/0.5.0`. The name is
// percent-encoded.

export const CLIENT_HEADER = 'rollcall-client';
export const MAX_CLIENT_NAME_BYTES = 128;

/** Envoy requires `node.cluster`, so a generated configuration has this one, which names no client. */
export const UNNAMED_XDS_CLUSTER = 'rollcall-client';
