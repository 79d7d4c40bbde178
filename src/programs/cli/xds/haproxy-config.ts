// The HAProxy configuration through which gRPC's xDS clients reach the cluster. These clients notice
// a frozen node only after minutes, and do not change servers while they run
// (docs/design/integrations.md).
import { type Address, formatAddress } from '../../../shared/net/address/address.ts';

/** On the client's own host, so that the load balancer is no single point of failure. */
export const LOCAL_BALANCER = '127.0.0.1:7404';

export interface BalancedNode extends Address {
  /** Serves `/readyz` without TLS. */
  readonly probePort: number;
}

export function haproxyConfig(nodes: readonly BalancedNode[], bind = LOCAL_BALANCER): string {
  const servers = (isProbed: boolean): string =>
    nodes
      .map((node, at) => {
        const probe = isProbed ? ` check port ${node.probePort}` : '';
        return `  server node${at + 1} ${formatAddress(node)}${probe}`;
      })
      .join('\n');
  return `# Connects clients to a Rollcall node that is current. Bootstrap files for gRPC clients:
#   rollcall xds bootstrap --server-uri ${bind}
defaults
  mode tcp
  balance random
  option redispatch 1
  timeout connect 1s
  timeout client 24h
  timeout server 24h
  default-server inter 1s fastinter 200ms fall 2 rise 2 on-marked-down shutdown-sessions init-addr libc,none

frontend rollcall
  bind ${bind}
  use_backend current if { nbsrv(current) gt 0 }
  use_backend ready if { nbsrv(ready) gt 0 }
  default_backend waiting

backend current
  option httpchk GET /readyz?current
${servers(true)}

# Without a quorum, no node is current.
backend ready
  option httpchk GET /readyz
${servers(true)}

# Keeps dialling while all nodes are down, because gRPC would back off for up to two minutes.
backend waiting
  retries 300
  option redispatch 2
${servers(false)}`;
}
