// Validates the three TLS settings: either the CA alone, or CA, certificate and key.
import { unquote } from '../../text/unquote.ts';
import type { TlsFile, TlsPaths } from './tls-files.ts';

/** One setting and its value, if set. */
interface PathSetting {
  /** The flag, variable or option, for error messages. */
  readonly sourceName: string;
  /** A path, or inline PEM. */
  readonly from: string | undefined;
}

export type ConfiguredPaths =
  /** `paths` is undefined if TLS is off. */
  | { readonly kind: 'valid'; readonly paths: TlsPaths | undefined }
  | { readonly kind: 'invalid'; readonly problem: string };

export function tlsPaths(settings: {
  readonly ca: PathSetting;
  readonly cert: PathSetting;
  readonly key: PathSetting;
}): ConfiguredPaths {
  const [ca, cert, key] = [settings.ca, settings.cert, settings.key].map(fileOf);
  const anyFile = ca ?? cert ?? key;
  if (anyFile === undefined) return { kind: 'valid', paths: undefined };
  if (ca === undefined) return missing(settings.ca, anyFile);
  if (cert === undefined && key === undefined) {
    return { kind: 'valid', paths: { ca, keyPair: undefined } };
  }
  if (cert === undefined) return missing(settings.cert, key ?? ca);
  if (key === undefined) return missing(settings.key, cert);
  return { kind: 'valid', paths: { ca, keyPair: { cert, key } } };
}

const fileOf = ({ sourceName, from }: PathSetting): TlsFile | undefined =>
  from === undefined || unquote(from) === '' ? undefined : { sourceName, from };

const missing = ({ sourceName }: PathSetting, other: TlsFile): ConfiguredPaths => ({
  kind: 'invalid',
  problem: `${sourceName}: required together with ${other.sourceName}`,
});
