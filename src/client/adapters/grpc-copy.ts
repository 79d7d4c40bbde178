// Finds the application's copy of grpc-js. A package manager may give the SDK another copy, and a
// channel accepts only credentials created by the same copy.
import { createRequire } from 'node:module';
import { Channel, ChannelCredentials, Metadata } from '@grpc/grpc-js';

export interface GrpcCopy {
  readonly Channel: typeof Channel;
  readonly ChannelCredentials: typeof ChannelCredentials;
  readonly Metadata: typeof Metadata;
}

const ENTRY_FILE = /[\\/]build[\\/]src[\\/]index\.js$/;

/** The loaded copy of grpc-js that created `credentials`. Throws a TypeError if there is none. */
export function grpcCopyOf(credentials: unknown): GrpcCopy {
  if (credentials instanceof ChannelCredentials) return { Channel, ChannelCredentials, Metadata };
  for (const [path, loaded] of Object.entries(createRequire(process.execPath).cache)) {
    const copy = ENTRY_FILE.test(path) ? (loaded?.exports as Partial<GrpcCopy> | null) : null;
    const type = copy?.ChannelCredentials;
    if (typeof type === 'function' && credentials instanceof type) return copy as GrpcCopy;
  }
  throw new TypeError(
    'credentials: must be ChannelCredentials of @grpc/grpc-js. If they are, the program is bundled ' +
      'with two copies of grpc-js: install only one (`npm ls @grpc/grpc-js` lists them)',
  );
}
