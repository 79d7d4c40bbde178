// Kubernetes objects as the API sends and accepts them, for the tests of the Kubernetes mirror.

export const EXPORTED = { 'rollcall/export': 'true' } as const;
export const IMPORTED = { 'rollcall/import': 'true' } as const;

type Labels = Readonly<Record<string, string>>;

interface EndpointJson {
  readonly addresses: readonly string[];
  readonly conditions?: { readonly ready?: boolean; readonly terminating?: boolean };
  readonly zone?: string;
}

export interface SliceJson {
  readonly metadata: {
    readonly name: string;
    readonly labels: Labels;
    readonly generation?: number;
  };
  readonly addressType: string;
  readonly ports: readonly { readonly name: string; readonly port: number }[] | null;
  readonly endpoints: readonly EndpointJson[] | null;
}

export const serviceObject = (name: string, labels: Labels, spec: object = {}) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { namespace: 'default', name, labels },
  spec: { ports: [{ port: 80 }], ...spec },
});

export const podEndpoint = (
  pod: string,
  address: string,
  conditions: object = { ready: true },
) => ({
  addresses: [address],
  conditions,
  targetRef: { kind: 'Pod', namespace: 'default', name: pod },
});

/** A slice of an exported Service, as another controller than Kubernetes' own writes it. */
export const sliceObject = (
  service: string,
  name: string,
  endpoints: readonly object[] | null,
  { labels, ...fields }: Readonly<Record<string, unknown>> & { readonly labels?: Labels } = {},
) => ({
  apiVersion: 'discovery.k8s.io/v1',
  kind: 'EndpointSlice',
  metadata: {
    namespace: 'default',
    name,
    labels: {
      ...EXPORTED,
      'kubernetes.io/service-name': service,
      'endpointslice.kubernetes.io/managed-by': 'test',
      ...labels,
    },
  },
  addressType: 'IPv4',
  ports: [{ name: '', port: 8080 }],
  endpoints,
  ...fields,
});

/** The sorted endpoints, as in `192.0.2.1:8080 ready, 192.0.2.2:8080 terminating`. */
export const endpointsText = (slices: readonly SliceJson[]): string =>
  slices
    .flatMap(({ ports, endpoints }) =>
      (endpoints ?? []).map(({ addresses, conditions }) => {
        const state = conditions?.terminating
          ? 'terminating'
          : conditions?.ready
            ? 'ready'
            : 'unready';
        return `${addresses[0]}:${ports?.map(({ port }) => port).join('+')} ${state}`;
      }),
    )
    .toSorted()
    .join(', ');

/** The nth address of the range for benchmarks (RFC 2544). Nothing connects to it. */
export const numberedAddress = (n: number): string => `198.18.${n >> 8}.${n & 255}`;
