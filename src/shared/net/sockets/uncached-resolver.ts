// DNS queries that always reach the server. Some supported versions of Node, such as 22.12, cache
// answers for their TTL, and have no option against that.
import type { ResolverOptions } from 'node:dns';
import { Resolver } from 'node:dns/promises';

/** `query` must send one query, at once. */
export type UncachedResolver = <T>(query: (resolver: Resolver) => Promise<T>) => Promise<T>;

/**
 * A resolver takes queries only until its first result, while its cache is empty. It is reused once
 * idle, because on Node 24 each one holds a file descriptor until it is garbage collected.
 */
export function uncachedResolver(
  servers: readonly string[],
  options: ResolverOptions,
): UncachedResolver {
  const idle: Resolver[] = [];
  let open: { readonly resolver: Resolver; pending: number } | undefined;
  const emptyResolver = (): Resolver => {
    const resolver = idle.pop() ?? new Resolver(options);
    // c-ares flushes its cache when the list of servers changes.
    resolver.setServers([]);
    resolver.setServers(servers);
    return resolver;
  };
  return async (query) => {
    const batch = (open ??= { resolver: emptyResolver(), pending: 0 });
    batch.pending++;
    try {
      return await query(batch.resolver);
    } finally {
      if (open === batch) open = undefined;
      if (--batch.pending === 0) idle.push(batch.resolver);
    }
  };
}
