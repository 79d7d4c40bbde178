// Ids of copies: the read-only instances that a service definition derives from registered ones.
// They have the form `ID@SERVICE`. The id of a registered instance cannot contain `@`.

const SEPARATOR = '@';

export const copyId = (originalId: string, serviceName: string): string =>
  `${originalId}${SEPARATOR}${serviceName}`;

export const isCopyId = (instanceId: string): boolean => instanceId.includes(SEPARATOR);

/** Returns undefined if the id is not that of a copy. */
export function parseCopyId(
  instanceId: string,
): { readonly originalId: string; readonly serviceName: string } | undefined {
  const at = instanceId.indexOf(SEPARATOR);
  if (at < 0) return undefined;
  return { originalId: instanceId.slice(0, at), serviceName: instanceId.slice(at + 1) };
}
