// An invalid flag, variable, file or argument. The command prints the message and exits with code
// 2.

export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  /** The key of the required setting that is not set, if that is the error. */
  missingKey?: string;
}
