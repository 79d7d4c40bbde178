// An xDS client under test.
import assert from 'node:assert/strict';
import type { SpawnedProgram } from '../../../support/spawned-program.ts';

export interface XdsClient {
  readonly name: string;
  readonly program: SpawnedProgram;
  /** Makes one call without retries. Resolves with the backend's name, or `error CODE DETAILS`. */
  call(target: string): Promise<string>;
}

/** gRPC's UNAVAILABLE, or the HTTP status that corresponds to it. */
const isUnavailable = (outcome: string): boolean => /^error (14|503) /.test(outcome);

/** A call that waited for its deadline, as it does for a missing resource, has another status. */
export async function assertUnavailable(client: XdsClient, target: string): Promise<void> {
  const outcome = await client.call(target);
  assert.ok(isUnavailable(outcome), `a call to ${target} returned ${outcome}`);
}
