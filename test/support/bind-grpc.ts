// Binds a grpc-js server that a test scripts.
import { promisify } from 'node:util';
import { type Server, ServerCredentials } from '@grpc/grpc-js';

/** Resolves with the bound port. */
export const bindGrpc = (
  server: Server,
  address = '127.0.0.1:0',
  credentials = ServerCredentials.createInsecure(),
): Promise<number> => promisify(server.bindAsync.bind(server))(address, credentials);
