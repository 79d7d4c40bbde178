// The xDS bootstrap file of gRPC clients (gRFC A27; TLS as in A65).

/** How an xDS client reaches the cluster. */
export interface XdsConnection {
  readonly nodeId: string;
  readonly zone?: string | undefined;
  readonly token: string | undefined;
  /** Absolute paths. */
  readonly tls:
    | {
        readonly ca: string;
        readonly keyPair: { readonly cert: string; readonly key: string } | undefined;
      }
    | undefined;
}

/** A client uses `fallbacks` only for a service that it has no endpoints of yet (gRFC A71). */
export function grpcBootstrap(
  serverUri: string,
  { nodeId, zone, token, tls }: XdsConnection,
  fallbacks: readonly string[] = [],
): object {
  const config = {
    ca_certificate_file: tls?.ca,
    certificate_file: tls?.keyPair?.cert,
    private_key_file: tls?.keyPair?.key,
  };
  const credentials = tls === undefined ? { type: 'insecure' } : { type: 'tls', config };
  const metadata = token === undefined ? undefined : { 'rollcall.token': token };
  return {
    xds_servers: [serverUri, ...fallbacks].map((uri) => ({
      server_uri: uri,
      channel_creds: [credentials],
      server_features: ['xds_v3'],
    })),
    // grpc-js requires a locality.
    node: { id: nodeId, locality: { zone }, metadata },
  };
}
