// Reads the Consul secret that `token create --adopt` imports. Errors name neither the content nor
// the path, which may be the secret itself.
import { Option } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { adoptedTokenIn } from '../../../shared/model/access/token-text.ts';
import type { CliContext } from '../context.ts';

export const adoptOption = (): Option =>
  new Option(
    '--adopt <file>',
    'use the Consul secret (a UUID) in this file as the token; - reads standard input',
  ).conflicts(['certificate', 'network', 'out']);

/** The fields of CreateGrantRequest, or undefined without the flag. Throws ConfigError. */
export const adoptionFields = (path: string | undefined, context: Pick<CliContext, 'readText'>) =>
  path === undefined
    ? undefined
    : ({ proof: 'ADOPTED_TOKEN', adopted_secret: readSecret(path, context) } as const);

function readSecret(path: string, context: Pick<CliContext, 'readText'>): string {
  if (path.trim() === '')
    throw new ConfigError('--adopt: is empty: specify a file, or - for standard input');
  let text: string;
  try {
    text = context.readText(path);
  } catch (error) {
    throw new ConfigError(
      adoptedTokenIn(path) === undefined
        ? `--adopt: the file cannot be read: ${messageOf(error).replaceAll(path, '…')}`
        : '--adopt: takes a file that contains the secret, or - for standard input',
    );
  }
  const secret = adoptedTokenIn(text);
  if (secret !== undefined) return secret;
  throw new ConfigError("--adopt: the file must contain only the Consul token's SecretID, a UUID");
}
