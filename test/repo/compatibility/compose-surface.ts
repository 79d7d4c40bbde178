// What other projects, and the data of existing clusters, rely on in the Compose files.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';

interface Service {
  readonly extends?: { readonly file: string; readonly service: string };
  readonly hostname?: string;
  readonly profiles?: readonly string[];
  readonly ports?: readonly string[];
  readonly volumes?: readonly string[];
  readonly networks?: Readonly<Record<string, { readonly ipv4_address: string }>>;
}

interface Network {
  readonly name: string;
  readonly ipam: { readonly config: readonly Readonly<Record<string, string>>[] };
}

interface ComposeFile {
  readonly services: Readonly<Record<string, Service>>;
  readonly networks?: Readonly<Record<string, Network>>;
  readonly volumes?: Readonly<Record<string, { readonly name?: string } | null>>;
}

/** Its default follows Node's releases. */
const BASE_IMAGE = 'ROLLCALL_BASE_IMAGE';
const VARIABLE = /\$\{(\w+)(?::-([^}]*))?\}/g;

const load = (root: string, file: string): ComposeFile =>
  parse(readFileSync(join(root, file), 'utf8'), { merge: true, logLevel: 'error' }) as ComposeFile;

function* variablesIn(value: object): Generator<string> {
  for (const [, name, fallback] of JSON.stringify(value).matchAll(VARIABLE)) {
    yield name === BASE_IMAGE ? `variable ${name}` : `variable ${name} = "${fallback ?? ''}"`;
  }
}

function* serviceSurface(root: string, service: Service | undefined): Generator<string> {
  if (service === undefined) return;
  const { extends: base, hostname, profiles = [], ports = [], volumes = [] } = service;
  if (base !== undefined) yield* serviceSurface(root, load(root, base.file).services[base.service]);
  if (hostname !== undefined) yield `hostname ${hostname}`;
  yield* profiles.map((profile) => `profile ${profile}`);
  yield* ports.map((port) => `port ${port.replaceAll(VARIABLE, '$2')}`);
  // Files of the checkout are internal.
  yield* volumes.filter((mount) => !mount.startsWith('./')).map((mount) => `mount ${mount}`);
  for (const [network, { ipv4_address: address }] of Object.entries(service.networks ?? {})) {
    yield `address ${network} ${address}`;
  }
  yield* variablesIn(service);
}

function* fileSurface(root: string, file: string): Generator<string> {
  const { services, networks = {}, volumes = {} } = load(root, file);
  for (const [name, service] of Object.entries(services)) {
    yield `service ${name}`;
    for (const line of serviceSurface(root, service)) yield `service ${name} ${line}`;
  }
  for (const [key, { name, ipam }] of Object.entries(networks)) {
    yield `network ${key} name ${name}`;
    for (const [field, value] of ipam.config.flatMap((range) => Object.entries(range))) {
      yield `network ${key} ${field} ${value}`;
    }
  }
  for (const [key, volume] of Object.entries(volumes)) yield `volume ${volume?.name ?? key}`;
}

export const composeSurface = (root: string): readonly string[] =>
  readdirSync(root)
    .filter((file) => /^docker-compose\..+\.yml$/.test(file))
    .flatMap((file) => [...fileSurface(root, file)].map((line) => `compose ${file} ${line}`));
