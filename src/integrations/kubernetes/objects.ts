// The labels of the Kubernetes mirror, and the parts of Services and EndpointSlices that it reads.
// The API omits empty fields or sends null for them.

/** With the value `true` on a Service: its pods are registered in Rollcall. */
export const EXPORT_LABEL = 'rollcall/export';
/** With the value `true` on a Service: Rollcall's instances become its endpoints. */
export const IMPORT_LABEL = 'rollcall/import';
/** On a Service: the name of the port that is the main port in Rollcall. */
export const PORT_LABEL = 'rollcall/port';
/** On an EndpointSlice: the name of the mirror that wrote it. */
export const MIRROR_LABEL = 'rollcall/mirror';
export const SERVICE_NAME_LABEL = 'kubernetes.io/service-name';
export const MANAGED_BY_LABEL = 'endpointslice.kubernetes.io/managed-by';
/** The value of MANAGED_BY_LABEL, and the field manager of server-side apply. */
export const MANAGER = 'rollcall';

export interface KubernetesObject {
  readonly namespace: string;
  readonly name: string;
  /** The resourceVersion. */
  readonly version: string;
  readonly labels: Readonly<Record<string, string>>;
}

export interface Port {
  /** '' for the only port of a Service, if that has no name. */
  readonly name: string;
  readonly protocol: string;
  readonly port: number;
}

export interface Service extends KubernetesObject {
  readonly uid: string;
  readonly type: string;
  readonly isTerminating: boolean;
  readonly hasSelector: boolean;
  /** IPv4, IPv6 or both. */
  readonly ipFamilies: readonly string[];
  /** The `targetPort` of each port, by the port's name. */
  readonly targets: ReadonlyMap<string, number | string | undefined>;
  readonly ports: readonly Port[];
}

type EndpointState = 'ready' | 'notReady' | 'terminating';
/** The lower rank applies to an endpoint that is listed twice. */
export const STATE_RANK = { ready: 0, notReady: 1, terminating: 2 } as const;

export interface Endpoint {
  readonly address: string;
  readonly state: EndpointState;
  readonly zone: string;
  /** The name of its pod, if it has one. */
  readonly pod?: string | undefined;
}

export interface SliceContent {
  /** IPv4, IPv6 or FQDN. */
  readonly addressType: string;
  readonly ports: readonly Port[];
  readonly endpoints: readonly Endpoint[];
}

export interface Slice extends KubernetesObject, SliceContent {
  /** The name of its Service; '' if it has none. */
  readonly service: string;
}

export interface Resource<T> {
  /** The path of the API group and version. */
  readonly group: string;
  readonly plural: string;
  /** The server may omit everything but the metadata. */
  readonly isMetadataOnly?: boolean;
  /** Throws if the JSON is not such an object. */
  parse(json: unknown): T;
}

interface ObjectJson {
  readonly metadata: {
    readonly namespace: string;
    readonly name: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly labels?: Readonly<Record<string, string>> | null;
    readonly deletionTimestamp?: string | null;
  };
}

type PortsJson =
  readonly (Partial<Port> & { readonly targetPort?: number | string })[] | null | undefined;

interface ServiceJson extends ObjectJson {
  readonly spec: {
    readonly type?: string;
    readonly ports?: PortsJson;
    readonly selector?: object | null;
    readonly ipFamilies?: readonly string[] | null;
  };
}

interface EndpointJson {
  readonly addresses: readonly string[];
  readonly conditions?: { readonly ready?: boolean | null; readonly terminating?: boolean | null };
  readonly zone?: string;
  readonly targetRef?: { readonly kind?: string; readonly name?: string };
}

interface SliceJson extends ObjectJson {
  readonly addressType: string;
  readonly ports?: PortsJson;
  readonly endpoints?: readonly EndpointJson[] | null;
}

/** The key of an object, and of a service on either side. */
export const keyOf = (namespace: string, name: string): string => `${namespace}/${name}`;

function objectOf({ metadata }: ObjectJson): KubernetesObject {
  const { namespace, name, resourceVersion: version, labels } = metadata;
  return { namespace, name, version, labels: labels ?? {} };
}

/** A port without a number stands for all ports, which an instance cannot express. */
const portsOf = (ports: PortsJson): readonly Port[] =>
  (ports ?? []).flatMap(({ name, protocol, port }) =>
    port ? [{ name: name ?? '', protocol: protocol ?? 'TCP', port }] : [],
  );

/** Kubernetes defines no meaning for the addresses after the first. */
function endpointOf({ addresses, conditions, zone, targetRef }: EndpointJson): Endpoint {
  const state = conditions?.ready === false ? 'notReady' : 'ready';
  return {
    address: addresses[0] ?? '',
    state: conditions?.terminating === true ? 'terminating' : state,
    zone: zone ?? '',
    pod: targetRef?.kind === 'Pod' ? targetRef.name : undefined,
  };
}

export const SERVICES: Resource<Service> = {
  group: '/api/v1',
  plural: 'services',
  parse(json) {
    const service = json as ServiceJson;
    const { metadata, spec } = service;
    return {
      ...objectOf(service),
      uid: metadata.uid,
      type: spec.type ?? 'ClusterIP',
      isTerminating: Boolean(metadata.deletionTimestamp),
      ports: portsOf(spec.ports),
      hasSelector: Object.keys(spec.selector ?? {}).length > 0,
      ipFamilies: spec.ipFamilies ?? ['IPv4', 'IPv6'],
      targets: new Map(spec.ports?.map((one) => [one.name ?? '', one.targetPort ?? one.port])),
    };
  },
};

export const PODS: Resource<KubernetesObject> = {
  group: '/api/v1',
  plural: 'pods',
  isMetadataOnly: true,
  parse: (json) => objectOf(json as ObjectJson),
};

export const SLICES: Resource<Slice> = {
  group: '/apis/discovery.k8s.io/v1',
  plural: 'endpointslices',
  parse(json) {
    const slice = json as SliceJson;
    const object = objectOf(slice);
    return {
      ...object,
      service: object.labels[SERVICE_NAME_LABEL] ?? '',
      addressType: slice.addressType,
      ports: portsOf(slice.ports),
      endpoints: (slice.endpoints ?? []).map(endpointOf),
    };
  },
};
