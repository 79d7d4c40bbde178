// A scenario of the xds-clients suite.
import type { GrpcStackName } from '../../../../src/api/grpc/server.ts';
import type { Installation } from './installation.ts';

/** Resolves with a summary. */
export type Scenario = (options: {
  readonly grpcServer: GrpcStackName;
  readonly installation: Installation;
  readonly quick: boolean;
}) => Promise<string>;
