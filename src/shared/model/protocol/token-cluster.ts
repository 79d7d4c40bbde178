// The position of the cluster uuid in a resume token (core/ports/watch-token.ts). Every release has
// put it there, so the SDK can recognize a restored cluster of any version.

export const CLUSTER_AT = 1;
export const CLUSTER_BYTES = 16;

/** Returns '' for text that is too short to be a node's token. */
export function clusterOfToken(resumeToken: string): string {
  const bytes = Buffer.from(resumeToken, 'base64url');
  const end = CLUSTER_AT + CLUSTER_BYTES;
  return bytes.length < end ? '' : bytes.toString('hex', CLUSTER_AT, end);
}
