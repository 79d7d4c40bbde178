// Recognizes the requests of browsers, which DNS rebinding can direct at any server.

/**
 * A same-origin GET over plain HTTP has neither Origin nor Sec-Fetch-*, and a script can suppress
 * Referer and, in Firefox, replace User-Agent. A script cannot remove Accept-Language, which
 * therefore identifies a browser. The exception is Node's fetch, which sends `Accept-Language: *`
 * together with Sec-Fetch-Mode, a header that a script cannot add.
 */
export function isFromBrowser(header: (lowerCaseName: string) => string | undefined): boolean {
  if ((header('origin') ?? header('referer') ?? header('sec-fetch-site')) !== undefined)
    return true;
  if (header('user-agent')?.startsWith('Mozilla/') === true) return true;
  const language = header('accept-language');
  return header('sec-fetch-mode') === undefined ? language !== undefined : language !== '*';
}
