// Describes an invalid character in a name for error messages. Only printable ASCII is echoed.

const CHARACTER_NAMES: Readonly<Record<string, string>> = {
  _: 'an underscore',
  '.': 'a dot',
  '-': 'a hyphen',
  ' ': 'a space',
  '\t': 'a tab',
  '\n': 'a line break',
  '\r': 'a line break',
};

/**
 * Describes the first character that does not match `allowed`, such as `an underscore`. Returns
 * undefined if all match.
 */
export function invalidCharacter(text: string, allowed: RegExp): string | undefined {
  for (const character of text) {
    if (!allowed.test(character)) return characterName(character);
  }
  return undefined;
}

function characterName(character: string): string {
  const word = CHARACTER_NAMES[character];
  if (word !== undefined) return word;
  if (/[A-Z]/.test(character)) return 'a capital letter';
  if (/[!-~]/.test(character)) return `the character ${character}`;
  const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
  return `the character U+${code}`;
}
