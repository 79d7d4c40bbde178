// The public .proto files and their proto-loader options. packaging/build.mjs repeats them.

/** The services that clients may call, in the order in which reflection lists them. */
export const PUBLIC_FILES = [
  'rollcall/v1/registry.proto',
  'rollcall/v1/cluster.proto',
  'rollcall/v1/access.proto',
  'rollcall/v1/routing.proto',
  'grpc/health/v1/health.proto',
] as const;

/** Options of proto-loader: snake_case field names, and 64-bit numbers and enums as strings. */
export const PROTO_OPTIONS = {
  keepCase: true,
  longs: String,
  enums: String,
  defaults: true,
  oneofs: true,
} as const;
