// TLS and tokens for etcd, equivalent to those of a Rollcall cluster.
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { Certificates } from '../../support/certificates.ts';
import { setClientCertFor, setTokenFor } from '../../support/client-credentials.ts';
import { openConnection } from '../load/grpc-connection.ts';
import { etcdCodec } from './etcd-messages.ts';
import type { Security } from './target.ts';

export class EtcdSecurity implements Disposable {
  readonly #certificates = new Certificates();
  readonly #security: Security;

  constructor(security: Security) {
    this.#security = security;
    this.#certificates.issue('caller', { kind: 'client' });
    writeFileSync(this.#certificates.path('jwt.key'), randomBytes(32).toString('hex'));
  }

  /** Returns the member's flags, and makes this process call it with TLS. */
  addMember(name: string, address: string): Readonly<Record<string, string>> {
    const certificates = this.#certificates;
    certificates.issue(name);
    setClientCertFor([address], certificates.directory, 'caller');
    const [cert, key] = [certificates.path(`${name}.crt`), certificates.path(`${name}.key`)];
    // With a trusted CA, etcd requires client certificates.
    const ca = certificates.path('ca.crt');
    // Its default tokens expire after five minutes. HS256 is its cheapest signature.
    const jwt = `jwt,sign-method=HS256,ttl=1h,priv-key=${certificates.path('jwt.key')}`;
    return {
      'cert-file': cert,
      'key-file': key,
      'peer-cert-file': cert,
      'peer-key-file': key,
      'peer-trusted-ca-file': ca,
      ...(this.#security === 'mtls' ? { 'trusted-ca-file': ca } : { 'auth-token': jwt }),
    };
  }

  /** Call once the cluster has a leader. */
  async enableTokens(addresses: readonly string[]): Promise<void> {
    if (this.#security !== 'init') return;
    const connection = openConnection(addresses[0] ?? '');
    const call = (method: string, type: string, request: object): Promise<Buffer> =>
      connection.unary(`/etcdserverpb.Auth/${method}`, etcdCodec(type).encode(request));
    const user = { name: 'root', password: randomBytes(16).toString('hex') };
    await call('UserAdd', 'AuthUserAddRequest', user);
    await call('UserGrantRole', 'AuthUserGrantRoleRequest', { user: 'root', role: 'root' });
    await call('AuthEnable', 'AuthEnableRequest', {});
    const response = await call('Authenticate', 'AuthenticateRequest', user);
    setTokenFor(addresses, String(etcdCodec('AuthenticateResponse').decode(response)['token']));
    connection.close();
  }

  [Symbol.dispose](): void {
    this.#certificates[Symbol.dispose]();
  }
}
