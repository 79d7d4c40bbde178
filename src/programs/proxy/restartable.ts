// Recognizes the instances for whose successors the proxy may hold requests.
import { CAMPAIGN_KEY } from '../../shared/model/election.ts';

type Metadata = Readonly<Record<string, string>>;

/** The instance has a restart timeout above 0, or is an election's lease without a timeout of 0. */
export function isRestartable({ metadata }: { readonly metadata: Metadata }): boolean {
  const timeoutMs = metadata['rollcall.restart-timeout-ms'];
  return timeoutMs === undefined ? CAMPAIGN_KEY in metadata : Number(timeoutMs) > 0;
}
