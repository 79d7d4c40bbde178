// The dates until which the Node project maintains each major version.
const END_OF_LIFE: Readonly<Record<string, string>> = {
  20: '2026-04-30',
  22: '2027-04-30',
  23: '2025-06-01',
  24: '2028-04-30',
  25: '2026-06-01',
  26: '2029-04-30',
};

/** Returns a warning if the Node `version`, such as 20.20.2, is past its end of life. */
export function unmaintainedNode(version: string, now: Date): string | undefined {
  const end = END_OF_LIFE[Number.parseInt(version, 10)];
  if (end === undefined || now <= new Date(end)) return undefined;
  return `warning: the archive contains Node ${version}, which has had no security fixes since ${end}: build it with a maintained Node`;
}
