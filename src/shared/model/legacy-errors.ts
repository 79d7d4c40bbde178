// Recognizes errors that arrive without details: those of nodes before 0.4.0, and a TLS port's
// response to a plaintext call. These patterns describe released texts, so they never change.
import {
  type ErrorCondition,
  type ErrorDetails,
  type ErrorReason,
  isSpecificReason,
  SPECIFIC_REASONS,
} from './error-catalogue.ts';

const CONDITIONS: readonly (readonly [ErrorCondition, RegExp])[] = [
  ['instance_limit', /^resource_exhausted: (?:too many instances|instances of the cluster)/],
  ['missing_permission', / has no (?:permission|right) to (?<permission>\w+) (?<resource>\S+)$/],
  ['no_such_check', /^not_found: no such check/],
  ['no_such_instance', /^(?:not_found|generation: [^:]+): no such instance(?::|$)/],
  ['tls_required', /^this port speaks TLS/],
  ['version_mismatch', /^failed_precondition: version: /],
];
const INVALID_FIELD = /^([a-z_][\w.[\]]*): /;
const OTHER_FIELD =
  /^(?:\w+: )?(adopted_secret|at_revision|drain|generation|instance_id|name|page_token)(?::| needs) /;

/** `status` is the name of the gRPC status in lower case. */
export function detailsFromText(status: string, message: string): ErrorDetails {
  if (status === 'invalid_argument') {
    return { reason: status, field: INVALID_FIELD.exec(message)?.[1] };
  }
  const word = /^\w+/.exec(message)?.[0];
  const isReason = (isSpecificReason(word) ? SPECIFIC_REASONS[word] : word) === status;
  const [condition, pattern] = CONDITIONS.find(([, one]) => one.test(message)) ?? [];
  return {
    reason: isReason ? (word as ErrorReason) : undefined,
    condition,
    field: OTHER_FIELD.exec(message)?.[1],
    ...pattern?.exec(message)?.groups,
  };
}
