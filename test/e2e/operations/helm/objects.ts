// The parts of Kubernetes objects that the suite reads, and a client that lists them. Polling with
// kubectl would cost a process per request.
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { json } from 'node:stream/consumers';
import type { KubernetesCluster } from '../../../support/kubernetes.ts';

export const NAMESPACE = 'rollcall';

interface Metadata {
  readonly name: string;
  readonly uid: string;
  readonly deletionTimestamp?: string;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly labels?: Readonly<Record<string, string>>;
}

export interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string };
}

interface Container {
  readonly args: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: {
      readonly fieldRef?: { readonly fieldPath: string };
      readonly configMapKeyRef?: { readonly name: string; readonly key: string };
    };
  }[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly {
    readonly name: string;
    readonly mountPath: string;
    readonly readOnly?: boolean;
  }[];
  readonly startupProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
}

export interface Volume {
  readonly name: string;
  readonly configMap?: { readonly name: string };
  readonly downwardAPI?: {
    readonly items: readonly {
      readonly path: string;
      readonly fieldRef: { readonly fieldPath: string };
    }[];
  };
  readonly secret?: { readonly secretName: string };
  readonly persistentVolumeClaim?: { readonly claimName: string };
  /** The service account's credentials. */
  readonly projected?: object;
}

export interface Pod {
  readonly metadata: Metadata;
  readonly spec: {
    readonly containers: readonly [Container];
    readonly volumes: readonly Volume[];
    readonly serviceAccountName: string;
  };
}

interface Data {
  readonly metadata: Metadata;
  readonly data: Readonly<Record<string, string>>;
}

interface Objects {
  readonly pods: Pod;
  readonly configmaps: Data;
  readonly secrets: Data;
  readonly persistentvolumeclaims: { readonly metadata: Metadata };
  readonly endpointslices: {
    readonly metadata: Metadata;
    readonly endpoints:
      | readonly {
          readonly addresses: readonly string[];
          readonly hostname?: string;
          readonly conditions: { readonly ready?: boolean };
        }[]
      | null;
  };
}

/** Lists the objects of one kind in the suite's namespace. */
export async function list<Kind extends keyof Objects>(
  cluster: KubernetesCluster,
  kind: Kind,
): Promise<readonly Objects[Kind][]> {
  const group = kind === 'endpointslices' ? 'apis/discovery.k8s.io/v1' : 'api/v1';
  const headers = { authorization: `Bearer ${cluster.token}` };
  const options = { ca: readFileSync(cluster.caFile), headers };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const url = `${cluster.url}/${group}/namespaces/${NAMESPACE}/${kind}`;
    get(url, options, resolve).once('error', reject);
  });
  const body = (await json(response)) as { readonly items?: readonly Objects[Kind][] };
  if (body.items === undefined) throw new Error(`listing ${kind}: ${JSON.stringify(body)}`);
  return body.items;
}
