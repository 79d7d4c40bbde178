// The base class of testbed nodes: addresses, and controls for network, disk, clock, cable and
// release.
import type { StatusResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import type {
  TestbedNode,
  NodeCable,
  NodeClock,
  NodeDisk,
  NodeNetwork,
  NodeRelease,
} from './testbed.ts';

export type NodeLocation = Pick<
  TestbedNode,
  'id' | 'clientAddress' | 'peerAddress' | 'dataDir' | 'logFile'
>;

export type NodeControls = Pick<TestbedNode, 'network' | 'disk' | 'clock' | 'cable' | 'release'>;

/** Subclasses manage the process. */
export abstract class BaseNode implements TestbedNode {
  readonly id: string;
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly dataDir: string;
  readonly logFile: string;
  readonly network: NodeNetwork;
  readonly disk: NodeDisk;
  readonly clock: NodeClock;
  readonly cable: NodeCable;
  readonly release: NodeRelease;

  constructor(location: NodeLocation, controlsOf: (node: TestbedNode) => NodeControls) {
    this.id = location.id;
    this.clientAddress = location.clientAddress;
    this.peerAddress = location.peerAddress;
    this.dataDir = location.dataDir;
    this.logFile = location.logFile;
    const { network, disk, clock, cable, release } = controlsOf(this);
    this.network = network;
    this.disk = disk;
    this.clock = clock;
    this.cable = cable;
    this.release = release;
  }

  abstract get running(): boolean;
  abstract get pid(): number;
  abstract get exitCode(): number | undefined;
  abstract start(): void;
  abstract signal(signal: NodeJS.Signals): void;
  abstract kill(signal?: NodeJS.Signals): Promise<void>;
  abstract status(timeoutMs?: number): Promise<StatusResponse__Output>;
}
