// Describes an instance's state: why it is still registered, and the evidence for or against its use
// as a last resort.
import { EXTENDED_CANDIDATE, FINDINGS } from '../../shared/model/health/explanation-text.ts';
import {
  candidateOf,
  type Failure,
  failureOf,
  type InstanceRecord,
  stateOf,
} from '../registry/index.ts';

/**
 * Sentences to append to the causes of a failure, each with a leading space. Unless the instance can
 * still be a last resort, its finding is out of date or concerns another container.
 */
export function stateNote(record: InstanceRecord, isCandidate: boolean): string {
  const state = stateOf(record);
  switch (state.kind) {
    case 'live':
    case 'failing':
    case 'crashed':
      return '';
    case 'held':
      return ' Many instances missed heartbeats at once, so the expiry brake keeps it for up to two minutes.';
    case 'superseded':
      return ' A later registration has its address, so it cannot be a last resort.';
    case 'stopped':
      return ' Its address has refused connections, so it cannot be a last resort.';
    case 'demoted':
      return ' A standby has long given the same response, so the check selects a role, and this instance cannot be a last resort.';
    case 'mirrored':
      return isCandidate ? evidenceNote(state) : '';
    case 'failed':
    case 'restored':
      if (!isCandidate) return '';
      return ` Its service is protected, so it stays registered while it can be a last resort.${evidenceNote(state)}`;
  }
}

const NO_CONNECTION =
  ' It has no connection of its own to the registry, so that needs a second failed instance, and both must accept connections.';

function evidenceNote({ kind, finding, isContested, isConnected, extendedMs }: Failure): string {
  const lacksProof = kind === 'failed' && !isConnected && extendedMs === undefined;
  const probe = `${lacksProof ? NO_CONNECTION : ''}${finding ? ` Its address ${FINDINGS[finding]}.` : ''}`;
  return isContested
    ? `${probe} Another tenant has registered its address since: if this instance has stopped, deregister it.`
    : probe;
}

/** The evidence that a change has added, as phrases. */
export function evidenceChanges(before: InstanceRecord, after: InstanceRecord): readonly string[] {
  const known = evidenceOf(failureOf(before));
  const added = evidenceOf(failureOf(after)).filter((phrase) => !known.includes(phrase));
  const isCut =
    candidateOf(before)?.isConnected && candidateOf(after) && !failureOf(after)?.isConnected;
  return isCut ? [...added, 'connection to the registry closed'] : added;
}

function evidenceOf(failure: Failure | undefined): readonly string[] {
  if (failure === undefined) return [];
  const { kind, finding, extendedMs, isContested, isConnected } = failure;
  return [
    isConnected && 'still connected to the registry',
    finding && FINDINGS[finding],
    kind === 'failed' && extendedMs !== undefined && EXTENDED_CANDIDATE,
    kind === 'stopped' && 'counts as stopped after a refused connection',
    kind === 'demoted' && 'responds like a standby',
    kind === 'superseded' && 'address reused',
    isContested && 'address registered by another tenant',
  ].filter((phrase) => typeof phrase === 'string');
}
