// Calls the gRPC port of the service under test with grpc-js, which finds its instances by xDS.
import { Client, credentials } from '@grpc/grpc-js';
import { register } from '@grpc/grpc-js-xds';
import { grpcBootstrap } from '../../../src/programs/cli/xds/grpc-bootstrap.ts';
import { until } from '../poll.ts';

/**
 * Resolves, once a call has succeeded, with a function that makes a call and returns the id of the
 * instance. A process has one xDS client, which tries `endpoints` in order.
 */
export async function xdsCaller(
  endpoints: readonly string[],
  target: string,
  timeoutMs: number,
): Promise<() => Promise<string>> {
  const connection = { nodeId: `caller-${process.pid}`, token: undefined, tls: undefined };
  const bootstrap = grpcBootstrap(`ipv4:${endpoints.join(',')}`, connection);
  Object.assign(process.env, { GRPC_XDS_BOOTSTRAP_CONFIG: JSON.stringify(bootstrap) });
  register();
  const client = new Client(`xds:///${target}`, credentials.createInsecure());
  const call = (): Promise<string> =>
    new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        '/shop.Payment/Charge',
        (request: Buffer) => request,
        (response) => response.toString(),
        Buffer.alloc(0),
        { deadline: Date.now() + timeoutMs },
        (error, id = '') => (error ? reject(new Error(error.message)) : resolve(id)),
      );
    });
  await until('an xDS call to succeed', () => call().then(() => true));
  return call;
}
