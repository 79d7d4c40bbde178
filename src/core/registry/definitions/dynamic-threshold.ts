// Shares a limit between namespaces without fixed quotas (docs/adr/0084).

/**
 * What a namespace that uses `own` of `total` may use. The namespaces share twice the limit, and
 * none may use more than stays free. One alone gets the whole limit.
 */
export const thresholdOf = (limit: number, own: number, total: number): number =>
  limit - (total - own) / 2;
