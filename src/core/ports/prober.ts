// The network port for active health checks: one probe of one instance, and its outcome.
import type { CheckTarget } from '../registry/index.ts';

export interface Probe {
  /** IP literal or host name, as registered. */
  readonly host: string;
  /** The instance's port, used if the target specifies none. */
  readonly port: number;
  readonly target: CheckTarget;
  /** Covers the whole probe, from name resolution to the response. */
  readonly timeoutMs: number;
  /** Allows loopback targets. True if all cluster members are on loopback addresses. */
  readonly loopback: boolean;
  /** If set, a failing response is kept only from this address, or one that the node allows. */
  readonly registeredFrom?: string | undefined;
}

export interface ProbeOutcome {
  /** `unknown`: inconclusive because of a local problem, such as no free sockets or a pause. */
  readonly result: 'passed' | 'warning' | 'failed' | 'unknown';
  /** A short summary: `200`, `503`, `connection refused`, `timed out after 2000 ms`. */
  readonly output: string;
  /** The start of a failing response, if the check asks for it. */
  readonly body?: string | undefined;
  /** The host responded, even if only to refuse the connection, so the network path works. */
  readonly reached: boolean;
  /** The connection was refused. Not sent to peers, which compare the output. */
  readonly isRefused?: true;
}

/** The output of a probe whose connection was refused, by the host or by a firewall on the way. */
export const CONNECTION_REFUSED = 'connection refused';

/** Whether the probe established no connection, which the prober's own network may have caused. */
export const isConnectionFailure = ({ result, output, reached }: ProbeOutcome): boolean =>
  result === 'failed' && (!reached || output === CONNECTION_REFUSED);

export interface Prober {
  /** Never rejects. Resolves within the timeout, or soon after if this process was delayed. */
  probe(probe: Probe): Promise<ProbeOutcome>;
}
