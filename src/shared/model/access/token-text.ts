// Recognizes and masks access tokens in text. Shared by clients and nodes.

/**
 * Extracts complete tokens, ignoring surrounding text such as quotes, "Bearer" or a byte order
 * mark.
 */
export const tokensIn = (text: string): readonly string[] =>
  text.match(/rct_[\w-]{43}(?![\w-])/g) ?? [];

const ADOPTED_TOKEN = /^\W*(?:bearer\W+)?([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})\W*$/i;

/**
 * Returns the UUID that the text consists of, apart from quotes, "Bearer" or a byte order mark.
 * Tokens adopted from Consul have this form. Their case is significant, as it is in Consul.
 */
export const adoptedTokenIn = (text: string): string | undefined => ADOPTED_TOKEN.exec(text)?.[1];

const TOKEN_LIKE = /rct_[\w-]{8,}/g;
const TOKEN_LENGTH = 47;
/**
 * A token that is missing only a few characters is still a secret, because the rest can be guessed.
 */
const MIN_PARTIAL_LENGTH = 36;

/** Unlike most names that happen to start with the prefix, a token has letters of both cases. */
const isMixedCase = (word: string): boolean => /[A-Z]/.test(word) && /[a-z]/.test(word.slice(4));

/** Whether the text contains a token, even one that is slightly truncated or has a suffix. */
export function hasToken(text: string): boolean {
  if (text.length < MIN_PARTIAL_LENGTH || !text.includes('rct_')) return false;
  return [...text.matchAll(TOKEN_LIKE)].some(({ 0: word, index }) => {
    if (word.length === TOKEN_LENGTH) return true;
    // In the middle of a word, the prefix is more likely a part of other base64 data.
    const startsWord = !/[A-Za-z\d]/.test(text[index - 1] ?? '');
    return startsWord && word.length >= MIN_PARTIAL_LENGTH && isMixedCase(word);
  });
}

/** Masks the tokens in an error message, including truncated ones. */
export const maskTokens = (text: string): string =>
  text.replaceAll(TOKEN_LIKE, (word) => (hasToken(word) || /[A-Z]/.test(word) ? 'rct_…' : word));

/** The validation error for a token that was given where a grant's name is expected. */
export const TOKEN_AS_NAME_ERROR =
  'is a token value, but a token name is expected, and nothing was changed: to see the name, run rollcall token list --json with ROLLCALL_TOKEN set to that token, and read "caller"';
