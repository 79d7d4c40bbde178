// Maps request field names in server errors to the flags and arguments that the user typed.
import {
  type DetailedError,
  isForceable,
  problemOf,
} from '../../../shared/model/protocol/error-catalogue.ts';
import { CHECK_FIELDS } from '../../../shared/model/instance/check-fields.ts';
import { INSTANCE_FIELDS } from '../../../shared/model/instance/instance-fields.ts';

const INSTANCE_FLAGS = Object.fromEntries(INSTANCE_FIELDS.map(({ name, flag }) => [name, flag]));
const CHECK_FLAGS = Object.fromEntries(CHECK_FIELDS.map(({ name, flag }) => [name, flag?.[0]]));

const REQUEST_FLAGS: Readonly<Record<string, string>> = {
  namespace: '--namespace',
  instance_id: 'id',
  service_name: '--service',
  reason: '--reason',
  check: '--check-name',
  output: '--output',
  adopted_secret: '--adopt',
  generation: '--generation',
  drain: '--drain-ms',
  'drain.timeout_ms': '--drain-ms',
  node_id: 'id',
  resume_token: '--resume',
  'selector.namespace': '--namespace',
  'selector.services': 'service',
  'selector.tags': '--tag',
  'selector.zone': '--zone',
  allow: '--allow',
  networks: '--network',
  expires_in_ms: '--expires',
  expires_at_ms: '--expires',
  'member.node_id': 'id',
  'member.peer_address': 'peer_addr',
  'member.client_address': 'client_addr',
};

/** The error's message, with the API's field `force` replaced by the flag. */
export const withForceFlag = ({ condition, message }: DetailedError): string =>
  isForceable(condition) ? message.replace(/\bforce$/, '--force') : message;

/**
 * Replaces the field path at the start of an error with the matching flag, argument or field of
 * `file`.
 */
export function withFlagName(error: DetailedError, file: string | undefined): string {
  const { message, reason, field: fullPath = '' } = error;
  if (reason === 'already_exists' && fullPath === 'instance_id') {
    return `${file === undefined ? '--id' : `--file: ${file}`}: ${problemOf(error)}`;
  }
  if (fullPath === '') return withForceFlag(error);
  if (fullPath === 'at_revision') return `--at-revision: ${problemOf(error)}`;
  const [path = ''] = fullPath.split('[');
  if (!message.startsWith(path)) return message;
  const rest = message.slice(path.length);
  if (file !== undefined && /^instances?\b/.test(path)) {
    return `--file: ${file}: ${message.replace(/^instance(?:\.|: )/, '')}`;
  }
  const field = path.startsWith('instance.') ? path.slice('instance.'.length) : undefined;
  const flag = field === undefined ? REQUEST_FLAGS[path] : INSTANCE_FLAGS[field];
  if (flag === undefined) return message;
  const [, checkField = '', problem = ''] = /^\[\d+\]\.(?:\w+\.)?(\w+)([ :].*)$/s.exec(rest) ?? [];
  const checkFlag = field === 'checks' ? CHECK_FLAGS[checkField] : undefined;
  if (checkFlag !== undefined) return checkFlag + problem;
  // A subfield without its own flag stays in the message, as in `--check: http.path: …`. For a
  // repeated flag, the message says which occurrence is meant, unless it is the first.
  const index = Number(/^\[(\d+)\]/.exec(rest)?.[1] ?? 0);
  const which = index === 0 ? '' : ` (number ${index + 1})`;
  return flag + which + rest.replace(/^\[\d+\]/, '').replace(/^\.(?=[a-z_.]+: )/, ': ');
}
