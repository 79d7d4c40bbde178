// The dates until which the Node project maintains each major version.
const END_OF_LIFE: Readonly<Record<string, string>> = {
  26: '2029-04-30',
};

/** Returns a warning if the Node `version`, such as 26.15.1, is past its end of life. */
export function unmaintainedNode(version: string, now: Date): string | undefined {
  const end = END_OF_LIFE[Number.parseInt(version, 10)];
  if (end === undefined || now <= new Date(end)) return undefined;
  return `warning: the archive contains Node ${version}, which has had no security fixes since ${end}: build it with a maintained Node`;
}
