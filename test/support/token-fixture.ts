// A fixture: a node with access control enabled, and a token file for revocation and rotation.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemRuntime } from '../../src/programs/server/system-clock.ts';
import { type ClientRuntime, RegistryClient, TokenSource } from '../../src/client/index.ts';
import { newestLevel, startFixture } from '../unit/api/grpc/server-fixture.ts';
import { clientFor } from './client-for.ts';

/** A runtime that shortens the wait for a new token. */
export const fastRuntime: ClientRuntime = {
  ...systemRuntime,
  sleep: (ms, signal) => systemRuntime.sleep(Math.min(ms, 100), signal),
};

export interface TokenFixture extends AsyncDisposable {
  readonly address: string;
  /** A client with all permissions. */
  readonly admin: RegistryClient;
  /** The token file of the program under test. */
  readonly file: string;
  /** Creates a token with this name and writes it to the file. */
  issue(name: string, allow?: string): Promise<void>;
  revoke(name: string): Promise<unknown>;
  put(id: string, port: number): Promise<unknown>;
}

export async function startTokenFixture(): Promise<TokenFixture> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-token-'));
  const fixture = await startFixture();
  await newestLevel(fixture.node);
  const clientOf = (token?: TokenSource): RegistryClient => clientFor([fixture.address], { token });
  const anonymous = clientOf();
  const { token: from } = await anonymous.access.bootstrap({ request_id: 'first' });
  anonymous.close();
  const admin = clientOf(new TokenSource({ sourceName: 'token', from }, () => 0));
  const file = join(directory, 'token');
  return {
    address: fixture.address,
    admin,
    file,
    async issue(name, allow = 'read:*') {
      const made = await admin.access.create({ name, allow: [allow], request_id: name });
      writeFileSync(file, made.token);
    },
    revoke: (name) => admin.access.revoke({ name, request_id: `revoke ${name}` }),
    put(id, port) {
      const instance = { service_name: 'pay', instance_id: id, host: '127.0.0.1', port };
      return admin.register({ instance, request_id: id });
    },
    async [Symbol.asyncDispose]() {
      admin.close();
      await fixture[Symbol.asyncDispose]();
      rmSync(directory, { recursive: true });
    },
  };
}
