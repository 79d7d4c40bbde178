// The version_info of responses. A reconnecting client presents the last one that it accepted.

/** Bounds on the revisions of the endpoints that a client has. */
export interface Version {
  /** The client has nothing newer. */
  readonly newest: number;
  /** The client has every change up to this revision. */
  readonly complete: number;
}

export const formatVersion = ({ newest, complete }: Version): string =>
  newest === complete ? String(newest) : `${complete}-${newest}`;

/** Undefined for a new client. Another server's version implies nothing. */
export function parseVersion(text: string): Version | undefined {
  if (text === '') return undefined;
  const [, complete = '0', newest = complete] = /^(\d{1,15})(?:-(\d{1,15}))?$/.exec(text) ?? [];
  return { newest: Number(newest), complete: Number(complete) };
}
