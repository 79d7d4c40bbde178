// Keeps tokens out of command lines, where they would be sent as names, printed in errors or used
// as file names.
import { ConfigError } from '../../../shared/config/config-error.ts';
import { hasToken, TOKEN_AS_NAME_ERROR } from '../../../shared/model/access/token-text.ts';

/**
 * --check and --check-header may carry credentials for the health-checked service. --token-file
 * reports a literal token with its own error.
 */
const EXEMPT_OPTIONS = /^--(?:check|check-header|token-file)$/;

/** Throws ConfigError if an argument contains a token. Arguments after `run --` are exempt. */
export function rejectTokenArguments(args: readonly string[]): void {
  const end = args[0] === 'run' && args.includes('--') ? args.indexOf('--') : args.length;
  for (const [at, arg] of args.slice(0, end).entries()) {
    if (!hasToken(arg)) continue;
    const [option] = /^--[a-z-]+(?==)/.exec(arg) ?? /^--[a-z-]+$/.exec(args[at - 1] ?? '') ?? [];
    if (option !== undefined && EXEMPT_OPTIONS.test(option)) continue;
    const problem =
      args[0] === 'token' && option !== '--token'
        ? TOKEN_AS_NAME_ERROR
        : 'contains an access token: pass a token with --token-file or ROLLCALL_TOKEN';
    throw new ConfigError(`${option ? `${option}:` : 'an argument'} ${problem}`);
  }
}
