// Finds the services that the mirror's token may not read. A watch of a namespace omits them.
import { ClientError, ownGrant, type RegistryClient } from '../../client/index.ts';
import { isSelected } from '../mirror/service-pattern.ts';

export const unreadableProblem = (service: string): string =>
  `the token may not read it: allow read:${service} with rollcall token change`;

/** `services` are keys. Returns undefined if the grant cannot be read now. */
export async function unreadableOf(
  client: RegistryClient,
  services: readonly string[],
  signal: AbortSignal,
): Promise<ReadonlySet<string> | undefined> {
  try {
    const grant = services.length === 0 ? undefined : await ownGrant(client, { signal });
    if (grant === undefined) return new Set();
    // Nodes return rules in canonical form. Every other permission includes read.
    const scopes = grant.allow
      .filter((rule) => !/^(?:dns|backup):/.test(rule))
      .map((rule) => {
        const [namespace = '', service = '*'] = rule.slice(rule.indexOf(':') + 1).split('/');
        return { namespace, service };
      });
    return new Set(
      services.filter((key) => {
        const [namespace = '', service = ''] = key.split('/');
        return scopes.length === 0 || !isSelected(scopes, namespace, service);
      }),
    );
  } catch (error) {
    if (error instanceof ClientError) return undefined;
    throw error;
  }
}
