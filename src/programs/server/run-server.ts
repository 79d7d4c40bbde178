// `rollcall server`: assembles a node and runs it, from the port checks to graceful shutdown.
import { randomInt } from 'node:crypto';
import { ConfigError } from '../../shared/config/config-error.ts';
import type { Limits } from '../../shared/config/limits.ts';
import type { LoadedConfig, NodeConfig } from '../../shared/config/load-config.ts';
import { formatAddress } from '../../shared/net/address/address.ts';
import { errorCode, messageOf, LostWritesError } from '../../shared/lib/errors.ts';
import { systemEngineDns } from '../../shared/net/sockets/engine-dns.ts';
import { createWorkerProber } from '../../core/probes/worker-prober.ts';
import { nodeId } from '../../shared/lib/ids.ts';
import { seededRandom } from '../../shared/lib/random.ts';
import type { AutopilotFactory } from '../../core/node/members/autopilot.ts';
import { createNode } from '../../core/node/node.ts';
import type { Fatal } from '../../core/ports/ports.ts';
import type { NodeOptions, RegistryNode, RetentionLimits } from '../../core/ports/registry-node.ts';
import type { DataDir } from '../../core/storage/data-dir/data-dir.ts';
import { componentLogger, createLogger, type Logger } from '../../shared/telemetry/logger.ts';
import { writeFailureMarker } from '../../core/storage/data-dir/disk-failure-marker.ts';
import { freeSpace } from '../../core/storage/data-dir/free-space.ts';
import { readIdentity } from '../../core/storage/data-dir/identity.ts';
import { createGrpcPeerTransport } from '../../core/transport/grpc-peer-transport.ts';
import { tryConnect } from '../../core/transport/try-connect.ts';
import type { NodeTls } from '../../shared/net/tls/acceptor.ts';
import type { ReadyNotice } from './child-channel.ts';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { softwareVersion } from '../../shared/package/software-version.ts';
import { systemClock } from './system-clock.ts';
import {
  type Endpoints,
  exposedEndpoints,
  type Listeners,
  loadListeners,
  resolveEndpoints,
} from './listeners.ts';
import { AddressUnavailable } from './listen-check.ts';
import { waitUntilPasses } from './listen-wait.ts';
import { logGrantExpiry } from './grant-expiry.ts';
import { pollMembersWhileStale } from './member-poll.ts';
import { trackValidity, openNodeTls, warnOfPlaintextListeners } from './node-tls.ts';
import type { BackupSchedule } from './backup-schedule.ts';
import { openBackups } from './open-backups.ts';
import { openStorage, type Storage } from './open-storage.ts';
import type { CheckThreadData } from './check-thread.ts';
import { type ActiveSettings, reload } from './reload.ts';
import { startThread } from './start-thread.ts';
import { fatalCode, createFatalHandler, exitCodeOf, exitOnUncaught } from './fatal-handler.ts';
import { boundHeap } from './heap-bound.ts';
import { notifyStarted } from './systemd-notify.ts';

/** Range of the 32-bit seeds for this process's random generators. */
const SEED_RANGE = 2 ** 32;
/** LevelDB and file I/O share libuv's thread pool, and its default of 4 threads is too small. */
const MIN_POOL_THREADS = 8;
/** Fraction of --shutdown-ms reserved for closing the stores after calls have ended. */
const CLOSING_FRACTION = 0.2;

/** The parts of the process that a server uses. */
export interface ServerProcess {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** True when standard output is a terminal. */
  readonly isTerminal: boolean;
  /** Aborted on the first SIGINT or SIGTERM. */
  interruption(): AbortSignal;
  onHangup(listener: () => void): void;
}

interface RunningNode {
  readonly node: RegistryNode;
  readonly listeners: Listeners;
  readonly storage: Storage;
  readonly endpoints: Endpoints;
  readonly backups: BackupSchedule | undefined;
}

interface NodeParts extends Pick<RunningNode, 'storage' | 'endpoints' | 'backups'> {
  readonly isListening: () => boolean;
}

/**
 * Runs until a signal arrives or the parent process exits. Resolves to the exit code of a graceful
 * shutdown.
 */
export async function runServer(
  { config, settings, warnings }: LoadedConfig,
  context: ServerProcess,
  readConfig: () => LoadedConfig,
): Promise<number> {
  const format = config.logFormat ?? (context.isTerminal ? 'pretty' : 'json');
  const logger = await createLogger({ level: config.logLevel, format, descriptor: 1 });
  const { log } = logger;
  const writeMarker = async (reason: string, cause: unknown): Promise<void> => {
    const identity =
      cause instanceof LostWritesError ? await readIdentity(config.dataDir) : undefined;
    const unixTimeMs = systemClock.unixNow();
    await writeFailureMarker(config.dataDir, {
      reason,
      unixTimeMs,
      lostIncarnation: identity?.incarnation,
    });
  };
  const onFatal = createFatalHandler(logger, writeMarker);
  const fatal: Fatal = (code, reason, cause) =>
    onFatal(fatalCode(code, cause, config.repair), reason, cause);
  exitOnUncaught(fatal);
  for (const warning of [...warnings, ...poolWarning(context)]) log.warn(warning);

  const ended = shutdownSignal(context, log);
  let running: RunningNode | undefined;
  // The node's timers are unref'd; this timer keeps the process alive from start to stop.
  const stopHeapBound = boundHeap(() => running?.node);
  try {
    let tls: NodeTls | undefined;
    const active: ActiveSettings = new Map(settings.map((one) => [one.name, one]));
    context.onHangup(() => void reload({ active, readConfig, tlsFiles: tls?.files, log }));
    const checks = [() => openNodeTls(config, log), () => resolveEndpoints(config)];
    for (const check of config.waitForListen ? checks : [])
      if (!(await waitUntilPasses(check, log, ended))) return EXIT.done;
    tls = openNodeTls(config, log);
    running = await start(config, log, fatal, tls, active);
    announceReady(running, config, log);
    void notifyStarted(context.environment, (message) => log.warn(message));
    warnOfPlaintextListeners(running.endpoints, config, log);
    const stopExpiryLog = logGrantExpiry({ node: running.node, clock: systemClock, log });
    await ended;
    stopExpiryLog();
    await stop(running, config, log);
    return EXIT.done;
  } catch (error) {
    // Another process took the peer port after it was checked.
    const cause = isAddressTaken(error)
      ? new AddressUnavailable(`--listen-peer: ${messageOf(error)}`)
      : error;
    // The address was lost after the wait. The supervisor restarts the node, which waits again.
    const isTemporary = config.waitForListen && cause instanceof AddressUnavailable;
    if (cause instanceof ConfigError && !isTemporary) throw cause;
    if (isTemporary) onFatal(EXIT.failed, cause.message, cause);
    else fatal(exitCodeOf(error) ?? EXIT.brokenInvariant, messageOf(error), error);
    // `fatal` exits the process with its own code.
    return await new Promise<never>(() => undefined);
  } finally {
    stopHeapBound();
    logger.flush();
  }
}

async function start(
  config: NodeConfig,
  log: Logger,
  fatal: Fatal,
  tls: NodeTls | undefined,
  settings: ActiveSettings,
): Promise<RunningNode> {
  const endpoints = await resolveEndpoints(config);
  const [storage, openListeners, backups] = await Promise.all([
    openStorage(config, log),
    loadListeners(endpoints, config, log, tls, settings),
    openBackups(config, log),
  ]);
  let listeners: Listeners | undefined;
  const parts = { storage, endpoints, backups, isListening: () => listeners !== undefined };
  try {
    const node = await startNode(config, log, fatal, parts, tls);
    pollMembersWhileStale(node, tls);
    listeners = await openListeners(node).catch(async (error: unknown) => {
      await node.stop({ graceMs: 0 });
      throw error;
    });
    backups?.start(node);
    return { node, listeners, storage, endpoints, backups };
  } catch (error) {
    await storage.release();
    throw error;
  }
}

async function startNode(
  config: NodeConfig,
  log: Logger,
  fatal: Fatal,
  { storage, endpoints, backups, isListening }: NodeParts,
  tls: NodeTls | undefined,
): Promise<RegistryNode> {
  const self = nodeId(config.nodeId);
  const { client, peer, http } = endpoints;
  const { dataDir, logStore, stateStore } = storage;
  const { heartbeatMs } = config;
  const transport = createGrpcPeerTransport({
    listen: formatAddress(peer.listen),
    self,
    log: componentLogger(log, 'transport'),
    clock: systemClock,
    heartbeatMs,
    random: seededRandom(randomInt(SEED_RANGE)),
    tls,
  });
  const version = softwareVersion();
  const { clusterUuid, replaces } = dataDir.identity;
  const threadData: CheckThreadData = {
    ...probeRules(config),
    isLocal: exposedEndpoints(endpoints).length === 0,
    userAgent: `rollcall/${version} (${self})`,
  };
  const join = await joinRequest(config, clusterUuid !== '' || replaces !== undefined, log, tls);
  return createNode({
    self: {
      nodeId: self,
      incarnation: dataDir.identity.incarnation,
      peerAddress: peer.advertised,
      clientAddress: client.advertised,
      ...(http === undefined ? {} : { httpAddress: http.advertised }),
      ...(config.replica && { replica: true }),
    },
    clusterId: config.clusterId,
    softwareVersion: version,
    initialMembers: (config.initialMembers ?? []).map((member) => ({
      nodeId: nodeId(member.nodeId),
      peerAddress: member.peerAddress,
    })),
    logStore,
    stateStore,
    transport,
    markFormed: (uuid) => dataDir.markFormed(uuid),
    freeSpace: () => freeSpace(config.dataDir),
    tryConnect,
    certificates: trackValidity(tls),
    backupState: () => backups?.state(),
    isListening,
    engineDns: systemEngineDns(),
    prober: createWorkerProber({
      clock: systemClock,
      start: () => startThread('check-thread.js', threadData),
      onExit: (error) => log.warn({ event: 'check_thread_ended', detail: messageOf(error) }),
    }),
    clock: systemClock,
    log: componentLogger(log, 'node'),
    fatal,
    seed: randomInt(SEED_RANGE),
    ...settingsOf(config),
    autopilot: await loadAutopilot(config),
    ...(join === undefined ? {} : { join }),
    ...(replaces === undefined ? {} : { replaces }),
    restored: () => deleteQuarantinedLog(dataDir, log),
  });
}

/** The node options that come straight from the configuration. */
function settingsOf(config: NodeConfig) {
  const { heartbeatMs, electionMs, holdCommandLevel, expiryBrake } = config;
  const limits = { ...config.limits, reserveShares: config.reserveShares };
  const { virtualRange, replacesLostCluster } = config;
  const policies = {
    holdCommandLevel,
    expiryBrake,
    virtualRange,
    replacesLostCluster,
  };
  return { heartbeatMs, electionMs, limits, retention: retentionOf(limits), ...policies };
}

async function loadAutopilot({ autopilot }: NodeConfig): Promise<AutopilotFactory | undefined> {
  return (
    autopilot && (await import('../../core/node/members/autopilot.ts')).autopilotWith(autopilot)
  );
}

/** Imported lazily: only a joining node needs the client library. */
async function joinRequest(
  config: NodeConfig,
  formed: boolean,
  log: Logger,
  tls: NodeTls | undefined,
): Promise<NodeOptions['join'] | undefined> {
  if (config.join === undefined) return undefined;
  const joining = await import('./join-cluster.ts');
  return joining.joinRequest(config, formed, componentLogger(log, 'node'), tls);
}

/** Best effort: the next start tries again. */
function deleteQuarantinedLog(dataDir: DataDir, log: Logger): void {
  dataDir.deleteQuarantinedLog().catch((error: unknown) => {
    log.warn({ event: 'damaged_log_kept', detail: messageOf(error) });
  });
}

function retentionOf(limits: Limits): RetentionLimits {
  return {
    logEntries: limits.logEntries,
    logBytes: limits.logBytes,
    logBytesForTransfer: limits.logBytesForTransfer,
    chunkBytes: limits.snapshotChunkBytes,
    idleSnapshotMs: limits.snapshotIdleMs,
  };
}

function announceReady(running: RunningNode, config: NodeConfig, log: Logger): void {
  const { endpoints, storage } = running;
  log.info({
    event: 'ready',
    node_id: config.nodeId,
    cluster_id: config.clusterId,
    incarnation: storage.dataDir.identity.incarnation,
    ...Object.fromEntries(Object.values(endpoints).map((one) => [one.name, one.advertised])),
    data_dir: config.dataDir,
    pid: process.pid,
    version: softwareVersion(),
  });
  const notice: ReadyNotice = {
    kind: 'ready',
    clientAddress: endpoints.client.advertised,
    peerAddress: endpoints.peer.advertised,
    httpAddress: endpoints.http?.advertised,
  };
  process.send?.(notice, () => undefined);
}

/**
 * Graceful shutdown: rejects new calls and ends streams with a resume token, then disconnects from
 * the peers and closes the stores.
 */
async function stop(running: RunningNode, config: NodeConfig, log: Logger): Promise<void> {
  const graceMs = Math.round(config.shutdownMs * (1 - CLOSING_FRACTION));
  const cancel = systemClock.after(config.shutdownMs, () => {
    // No acknowledged write can be lost: the log is durable before each response.
    log.warn({ event: 'shutdown_cut_short', shutdown_ms: config.shutdownMs });
    process.exit(EXIT.done);
  });
  await Promise.all([
    running.backups?.stop(),
    running.node.stop({ graceMs }),
    running.listeners.stop({ graceMs }),
  ]);
  await running.storage.release();
  cancel();
}

/** Resolves on the first SIGINT or SIGTERM, or when the IPC channel to the parent closes. */
function shutdownSignal(context: ServerProcess, log: Logger): Promise<void> {
  const interruption = context.interruption();
  return new Promise((resolve) => {
    interruption.addEventListener('abort', () => {
      log.info({ event: 'stopping', cause: 'signal' });
      resolve();
    });
    if (process.channel === undefined) return;
    process.once('disconnect', () => {
      log.warn({ event: 'stopping', cause: 'the parent process is gone' });
      resolve();
    });
  });
}

const isAddressTaken = (error: unknown): boolean =>
  errorCode(error) === 'EADDRINUSE' || (error instanceof Error && isAddressTaken(error.cause));

/** Warns if UV_THREADPOOL_SIZE is too small. If it is unset, the entry point sets a default. */
function poolWarning(context: ServerProcess): readonly string[] {
  const given = context.environment['UV_THREADPOOL_SIZE'];
  if (given === undefined || Number(given) >= MIN_POOL_THREADS) return [];
  return [
    `UV_THREADPOOL_SIZE is ${given} in this process's environment: unset it, or set it to ${MIN_POOL_THREADS} or more.`,
  ];
}

function probeRules({
  checkTargets,
  failureBodyTargets,
  limits,
}: NodeConfig): Partial<CheckThreadData> {
  return { checkTargets, failureBodyTargets, failureBodyBytes: limits.failureBodyBytes };
}
