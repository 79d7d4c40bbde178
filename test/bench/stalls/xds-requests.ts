// The most expensive xDS streams: the largest service, the most names, and flooded requests.
import { ADS_PATH } from '../../../src/integrations/xds/resource-types.ts';
import { MAX_NAMES, type ResourceType } from '../../../src/integrations/xds/resource-types.ts';
import { type GrpcConnection, openConnection } from '../load/grpc-connection.ts';
import { openXdsStream } from '../load/xds-stream.ts';
import { type Request, untilQuiet } from './requests.ts';

type Start = (
  connection: GrpcConnection,
  seen: (bytes: number) => void,
  onEnd: (error: Error | undefined) => void,
) => unknown;

const subscribe =
  (types: readonly ResourceType[], names: readonly string[]): Start =>
  (connection, seen, onEnd) =>
    openXdsStream(connection, types, names, { onResponse: (_, { length }) => seen(length), onEnd });

const flood =
  (tag: number): Start =>
  (connection, _seen, onEnd) =>
    connection
      .stream(ADS_PATH, () => undefined, onEnd)
      .write(Buffer.alloc(4_000_000, Buffer.from([tag, 0])));

const names = (count: number, prefix: string): readonly string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);

export function xdsRequests(address: string): readonly Request[] {
  const variants: Readonly<Record<string, Start>> = {
    'large service': subscribe(['eds'], ['large']),
    'large service under 50 names': subscribe(['eds'], names(50, 'large:')),
    'most names': subscribe(['lds', 'cds', 'eds'], names(MAX_NAMES, 'service-')),
    wildcard: subscribe(['cds'], []),
    'names repeated': flood(0x1a),
    'node repeated': flood(0x12),
  };
  return Object.entries(variants).map(([variant, start]) => ({
    operation: 'xDS',
    variant,
    send: (token) =>
      untilQuiet((seen, end) => {
        const connection = openConnection(address, token);
        start(connection, seen, (error) => end(String(error).slice(0, 90)));
        return () => connection.close();
      }),
  }));
}
