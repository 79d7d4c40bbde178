// Test fixture: a real node with the Consul-compatible API, and gRPC (`env`) for the native view.
import { createConsulServer } from '../../../../../src/integrations/consul/api/server.ts';
import type { ConsulSettings } from '../../../../../src/shared/config/consul-settings.ts';
import { parseCidrs } from '../../../../../src/shared/net/address/address-range.ts';
import {
  type HttpFixture,
  type HttpFixtureOptions,
  startHttpFixture,
} from '../../../api/http/http-fixture.ts';

/** Loopback is a trusted proxy, so that a test can act as any agent with `fromAgent`. */
export const consulSettings: ConsulSettings = {
  datacenter: 'dc1',
  version: '1.22.0',
  kvReads: 'fail',
  proxies: parseCidrs(['127.0.0.1']),
  agents: 'per-address',
  reapAfterMs: 0,
  upstream: undefined,
  advertisedHost: '127.0.0.1',
};

export interface ConsulFixtureOptions extends HttpFixtureOptions {
  readonly settings?: Partial<ConsulSettings>;
}

export const startConsulFixture = (options: ConsulFixtureOptions = {}): Promise<HttpFixture> =>
  startHttpFixture(options, (listener) =>
    createConsulServer({ ...listener, settings: { ...consulSettings, ...options.settings } }),
  );

/** The headers of a request from the agent at this address. */
export const fromAgent = (address: string): Record<string, string> => ({
  'x-forwarded-for': address,
});
