// Merges the errors of several nodes into one message, without duplicates.

interface EndpointError {
  readonly endpoint: string;
  /** The error message, which may contain the endpoint's address. */
  readonly problem: string;
}

/** Example: `a:1 refused the connection; same error for b:1 and c:1`. */
export function mergeErrors(all: readonly EndpointError[]): string {
  const byMessage = Map.groupBy(all, ({ problem, endpoint }) => problem.replaceAll(endpoint, ''));
  return [...byMessage.values()]
    .flatMap(([first, ...others]) => {
      if (first === undefined) return [];
      const more = others.map(({ endpoint }) => endpoint).join(' and ');
      return [first.problem, ...(more === '' ? [] : [`same error for ${more}`])];
    })
    .join('; ');
}
