// Tilde expansion for `--data-dir=~/x`: a shell expands ~ only at the start of a word.
import { expandPath } from '../../../shared/config/path-settings.ts';

const PATH_OPTIONS = new Set([
  '--data-dir',
  '--dir',
  '--file',
  '--config',
  '--tls-ca',
  '--tls-cert',
  '--tls-key',
  '--token-file',
  '--from-tls-ca',
  '--from-tls-cert',
  '--from-tls-key',
  '--from-token-file',
  '--out',
]);

/**
 * Expands ~ in path options. Arguments after -- belong to another program and are unchanged. Throws
 * ConfigError for the home directory of another user.
 */
export function expandArgs(args: readonly string[], home: string | undefined): readonly string[] {
  const end = args.indexOf('--');
  return args.map((arg, position) => {
    if (end >= 0 && position > end) return arg;
    const [option = '', path] = arg.split(/=(.*)/s);
    if (path !== undefined && PATH_OPTIONS.has(option))
      return `${option}=${expandPath(option, path, home)}`;
    const before = args[position - 1] ?? '';
    return PATH_OPTIONS.has(before) ? expandPath(before, arg, home) : arg;
  });
}
