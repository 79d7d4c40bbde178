// Text that nodes write and that the CLI and the console shorten, whatever the node's version.

/** What the probe of a failed instance has found. */
export const FINDINGS = {
  accepts: 'accepts connections',
  refuses: 'refuses connections',
  unknown: 'cannot be reached by the nodes',
} as const;
export const EXTENDED_CANDIDATE = 'a candidate until the time limit';

const PROBE_PHRASES = new Set<string>([...Object.values(FINDINGS), EXTENDED_CANDIDATE]);

/** Removes the findings of probes from the description of a change, which may leave ''. */
export const withoutProbes = (what: string): string =>
  what
    .split(', ')
    .filter((phrase) => !PROBE_PHRASES.has(phrase))
    .join(', ');

export const withoutChecker = (text: string): string =>
  text.replaceAll(/, checked by [^\s,]+/g, '');

const TIMES = /(?<=\bfor )\d+ (?:s|min|h|days)\b|\d+ \w+ ago \([\d :-]+ UTC\)/g;

/** Equal for two explanations that differ only in the instance, the times and the checking node. */
export const causeKey = (sentence: string, instanceId: string): string =>
  withoutChecker(sentence)
    .replaceAll(TIMES, '')
    .split(' ')
    .map((word) => (word.replace(/\.$/, '') === instanceId ? '' : word))
    .join(' ');
