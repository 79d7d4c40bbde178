// Prometheus metrics of the proxy.
import { createServer, type Server } from 'node:http';
import { Counter, Gauge, Registry } from 'prom-client';
import type { Proxy } from './proxy.ts';
import { Route } from './route.ts';

/** Each counter's released metric name, its field in a route, and its help text. */
const COUNTERS = [
  ['connections', 'connections', 'Client connections accepted'],
  ['requests', 'requests', 'Requests that an instance responded to (--http only)'],
  ['repeated', 'retries', 'Requests retried on another instance (--http only)'],
  ['failed', 'failed', 'Connections, or requests with --http, that no instance accepted'],
] as const;

/** Creates an HTTP server for /metrics. */
export const metricsServer = (proxy: Proxy): Server =>
  createServer((request, response) => {
    const isMetrics = request.url?.split('?')[0] === '/metrics';
    if (!isMetrics) return void response.writeHead(404).end('not found: use /metrics\n');
    response.setHeader('Content-Type', Registry.PROMETHEUS_CONTENT_TYPE);
    void metricsOf(proxy).then((text) => response.end(text));
  });

/** Builds the metrics for each scrape, so that a removed route leaves no series behind. */
function metricsOf({ routes, openConnections }: Proxy): Promise<string> {
  const registry = new Registry();
  const registers = [registry];
  const labelNames = ['namespace', 'service', 'port'];
  for (const [metric, key, help] of COUNTERS) {
    const name = `rollcall_proxy_${metric}_total`;
    const counter = new Counter({ name, help, labelNames, registers });
    for (const route of routes) {
      const { namespace, service, port = '' } = route.name;
      counter.inc({ namespace, service, port }, route[key]);
    }
  }
  const held = new Gauge({
    name: 'rollcall_proxy_held_requests',
    help: 'Requests, or connections in TCP mode, that are held until a successor is listed',
    labelNames,
    registers,
  });
  for (const route of routes.filter((one) => one instanceof Route)) {
    const { namespace, service, port = '' } = route.name;
    held.set({ namespace, service, port }, route.held);
  }
  const name = 'rollcall_proxy_open_connections';
  new Gauge({ name, help: 'Open client connections', registers }).set(openConnections);
  return registry.metrics();
}
