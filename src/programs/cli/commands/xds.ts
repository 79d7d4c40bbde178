// `rollcall xds bootstrap`: prints the configuration of an xDS client. It contacts no node.
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { parseAddress } from '../../../shared/config/address.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { type Address, formatAddress } from '../../../shared/net/address/address.ts';
import { defined } from '../../../shared/lib/assert.ts';
import { cleanPath, unquote } from '../../../shared/text/unquote.ts';
import { parseXdsDnsName, parseXdsName } from '../../../shared/model/xds/xds-name.ts';
import type { TlsFile } from '../../../shared/net/tls/tls-files.ts';
import { openTls } from '../../../shared/config/open-tls.ts';
import { isInlinePem } from '../../../shared/text/pem.ts';
import type { CliContext } from '../context.ts';
import {
  addClientOptions,
  type ClientFlags,
  endpointsOf,
  integerArg,
  loadToken,
  normalizeName,
  tlsPathsOf,
  tokenOption,
} from '../options/client-options.ts';
import { addRemovedOptions } from '../options/removed-options.ts';
import { PORTS } from '../init/host-files.ts';
import { envoyBootstrap, type EnvoyRoute } from '../xds/envoy-bootstrap.ts';
import { grpcBootstrap, type XdsConnection } from '../xds/grpc-bootstrap.ts';
import { haproxyConfig, LOCAL_BALANCER } from '../xds/haproxy-config.ts';

interface BootstrapFlags extends ClientFlags {
  readonly envoy?: true;
  readonly haproxy?: true;
  readonly probePort?: number;
  readonly route?: readonly EnvoyRoute[];
  readonly serverUri?: string;
  readonly nodeId?: string;
  readonly zone?: string;
}

export function addXds(program: Command, context: CliContext): void {
  const command = program
    .command('xds')
    .summary('configure gRPC programs and Envoy to discover services over xDS')
    .command('bootstrap')
    .summary('print the bootstrap file of a gRPC client or of Envoy')
    .description(
      'Prints the bootstrap file of an xDS client. A gRPC program reads it from the file named by ' +
        'GRPC_XDS_BOOTSTRAP, and dials xds:///SERVICE. The output includes the token of --token-file.',
    )
    .option('--envoy', "print Envoy's configuration instead")
    .option(
      '--route <[ip:]port=service>',
      'with --envoy: proxy HTTP and gRPC on this port to a service; repeatable (default: receive all services as clusters)',
      addRoute,
    )
    .addOption(
      new Option(
        '--haproxy',
        `print instead the configuration of a load balancer through which gRPC clients survive node failures; it listens on --server-uri (default ${LOCAL_BALANCER})`,
      ).conflicts('envoy'),
    )
    .option(
      '--probe-port <port>',
      `with --haproxy: the nodes' port that serves /readyz without TLS (default: ${PORTS.probes})`,
      integerArg(1, 65_535),
    )
    .option('--zone <zone>', "the client's zone, whose instances it prefers", normalizeName)
    .addOption(
      new Option('--server-uri <target>', 'gRPC target of the cluster (default: the endpoints)')
        .argParser(normalizeName)
        .conflicts('envoy'),
    )
    .option(
      '--node-id <id>',
      "the client's name in logs and `rollcall callers` (default: random)",
      normalizeName,
    );
  addRemovedOptions(command, 'xds bootstrap', context);
  addClientOptions(command, { namespace: false }).action((flags: BootstrapFlags) => {
    checkFlags(flags);
    context.print(
      flags.haproxy === true
        ? balancerOf(flags, context)
        : JSON.stringify(bootstrapOf(flags, context), undefined, 2),
    );
  });
}

function checkFlags(flags: BootstrapFlags): void {
  const { route: routes = [], serverUri } = flags;
  if (flags.namespace !== undefined) {
    throw new ConfigError('--namespace: has no effect here: name a service as SERVICE.NAMESPACE');
  }
  if (routes.length > 0 && flags.envoy !== true) throw new ConfigError('--route: requires --envoy');
  if (serverUri?.includes(',') === true && !/^ipv[46]:/.test(serverUri)) {
    throw new ConfigError(
      '--server-uri: a list needs a scheme, as in ipv4:10.0.0.1:7400,10.0.0.2:7400',
    );
  }
  if (flags.probePort !== undefined && flags.haproxy !== true)
    throw new ConfigError('--probe-port: requires --haproxy');
}

const addressesOf = (flags: BootstrapFlags, context: CliContext): readonly Address[] =>
  endpointsOf(flags, context).map((one) => defined(parseAddress(one), 'a validated endpoint'));

function balancerOf(flags: BootstrapFlags, context: CliContext): string {
  const { serverUri = LOCAL_BALANCER, probePort = PORTS.probes } = flags;
  const bind = parseListen(serverUri);
  if (bind === undefined)
    throw new ConfigError('--server-uri: with --haproxy, use the IP:PORT to listen on');
  const nodes = addressesOf(flags, context).map((address) => ({ ...address, probePort }));
  return haproxyConfig(nodes, formatAddress(bind));
}

function bootstrapOf(flags: BootstrapFlags, context: CliContext): object {
  const { route: routes = [], serverUri } = flags;
  const addresses = addressesOf(flags, context);
  const connection = connectionOf(flags, context);
  if (flags.envoy === true) return envoyBootstrap(addresses, routes, connection);
  const [first = '', ...others] = serverUri ? [serverUri] : addresses.map(formatAddress);
  if (others.length > 0) {
    context.warn(
      `A running gRPC client never leaves its first xDS server, so it gets no updates while ${first} is down. Run the load balancer of --haproxy on its host, and pass --server-uri ${LOCAL_BALANCER}.`,
    );
  }
  return grpcBootstrap(first, connection, others);
}

function connectionOf(flags: BootstrapFlags, context: CliContext): XdsConnection {
  const paths = tlsPathsOf(flags, context);
  const tls = paths && {
    ca: pathOf(paths.ca),
    keyPair: paths.keyPair && { cert: pathOf(paths.keyPair.cert), key: pathOf(paths.keyPair.key) },
  };
  // Clients report invalid files poorly, so they are validated here.
  if (paths !== undefined) openTls(paths);
  const nodeId = flags.nodeId ?? `client-${context.randomHex(4)}`;
  return { nodeId, zone: flags.zone, tls, token: clientToken(flags, context) };
}

/** The environment holds the operator's own token, which must not reach a file for clients. */
function clientToken(flags: BootstrapFlags, context: CliContext): string | undefined {
  const [source] = tokenOption(flags, context) ?? [];
  if (source === undefined || source === '--token-file') return loadToken(flags, context)?.current;
  throw new ConfigError(
    `${source}: is not copied into a file for clients: create their token with rollcall token create NAME --allow 'read:*' --out FILE, and pass --token-file FILE. For a file without a token, unset ${source}`,
  );
}

function pathOf({ sourceName, from }: TlsFile): string {
  if (!isInlinePem(from)) return resolve(cleanPath(from));
  throw new ConfigError(`${sourceName}: xDS clients need a file: pass a path instead of PEM text`);
}

function addRoute(text: string, previous: readonly EnvoyRoute[] = []): readonly EnvoyRoute[] {
  const [address = '', service = '', extra] = unquote(text).toLowerCase().split('=').map(unquote);
  const listen = parseListen(address);
  if (
    listen === undefined ||
    extra !== undefined ||
    (parseXdsName(service) ?? parseXdsDnsName(service)) === undefined
  ) {
    throw new InvalidArgumentError('Use PORT=SERVICE or IP:PORT=SERVICE, as in 8080=payment.');
  }
  if (previous.some((route) => formatAddress(route.listen) === formatAddress(listen))) {
    throw new InvalidArgumentError('Another --route has this address.');
  }
  return [...previous, { listen, service }];
}

/** A port alone means loopback. */
function parseListen(text: string): Address | undefined {
  const address = parseAddress(/^\d+$/.test(text) ? `127.0.0.1:${text}` : text);
  if (address?.host === 'localhost') return parseListen(String(address.port));
  return address && address.port !== 0 && isIP(address.host) !== 0 ? address : undefined;
}
