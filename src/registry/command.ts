// What travels through the log. Time arrives inside: the state machine has no clock. Encoded by command-codec.ts as a
// msgpackr positional array, append-only, with the instance body as opaque protobuf bytes.
import type { Revision } from '../lib/ids.ts';
import type { Ipv4Range } from '../lib/ipv4.ts';
import type { Right, Rule } from './access/access-rule.ts';
import type { Proof } from './access/grant.ts';
import type { CheckVerdict, Lifecycle } from './types.ts';

/** What apply decides by. They travel in each command as the leader has them, so nodes configured otherwise stay equal. */
export interface RegistryLimits {
  /** Default 1 000 000. */
  readonly maxInstances: number;
  /** Answers remembered for request_ids: default 250 000, and 600 000 ms of registry time; the oldest go first. */
  readonly maxRememberedAnswers: number;
  readonly rememberAnswersMs: number;
}

/** Stamped by the leader when it proposes. */
export interface CommandHeader {
  /** Registry time: follows the leader's monotonic clock, never goes back or jumps. Milliseconds since the cluster formed. */
  readonly registryTimeMs: number;
  /** The leader's wall clock, for display only. */
  readonly unixTimeMs: number;
  /** Who asked, as far as known: the name of a grant, or e.g. `node n1` for expiry. '' where nobody can tell. */
  readonly actor: string;
  /** Address of whoever asked, as the door that was asked saw it. '' where the cluster itself did, or it is not known. Level 5. */
  readonly from: string;
  /** Number of the grant by which it was asked for. Absent: none was shown, or the cluster itself asks. Level 6. */
  readonly grant?: Revision | undefined;
  /** '' means none. Scope: the grant, or the cluster where there is none, and the kind of command. */
  readonly requestId: string;
  /** The limits that this command is decided by, on every node and in every replay, whatever those nodes are configured with. */
  readonly limits: RegistryLimits;
}

export interface RegisterItem {
  readonly namespace: string;
  readonly serviceName: string;
  readonly instanceId: string;
  readonly lifecycle: Lifecycle;
  readonly ttlMs: number;
  /** Names of the checks in the body. Absent where there are none. Level 3. */
  readonly checks?: readonly string[];
  /** A check in the body has fields that nodes below level 9 would skip. Level 9. */
  readonly extendedChecks?: true;
  /** Canonical encoding of the InstanceBody. */
  readonly body: Uint8Array;
}
export interface Register {
  readonly kind: 'register';
  readonly item: RegisterItem;
  /** Not 0: only if this generation is current. */
  readonly ifGeneration: Revision;
  /** Only if nobody has the id, or if it is this very registration. Level 2. */
  readonly ifAbsent?: true;
}
/** All or nothing. One id at most once, 1 to 1000 items: checked at the door. */
export interface RegisterBatch {
  readonly kind: 'registerBatch';
  readonly items: readonly RegisterItem[];
}
export interface Deregister {
  readonly kind: 'deregister';
  readonly namespace: string;
  readonly instanceId: string;
  /** 0: whichever is current. */
  readonly generation: Revision;
  readonly reason: string;
}
export interface SetStatus {
  readonly kind: 'setStatus';
  readonly namespace: string;
  readonly instanceId: string;
  readonly generation: Revision;
  /** undefined leaves it. */
  readonly lifecycle: Lifecycle | undefined;
  /** undefined leaves it. */
  readonly maintenance: boolean | undefined;
  readonly reason: string;
}
/** One registration. What names another generation than the current one is passed over. */
export interface RegistrationRef {
  readonly namespace: string;
  readonly instanceId: string;
  readonly generation: Revision;
}
/** Proposed by the leader only. */
export interface Expire {
  readonly kind: 'expire';
  readonly items: readonly RegistrationRef[];
  /** Absent: they were not heard for their TTL. `checks_failed`: a check failed for too long; an instance of which none fails any more is passed
   * over. Level 3. */
  readonly reason?: 'checks_failed';
}
/** What nodes found out by active checks. A check that the instance does not have is passed over, and so is what is known already: the same
 * status for the same reason. Level 3. */
export interface Verdict {
  readonly kind: 'verdict';
  readonly items: readonly VerdictItem[];
}
export interface VerdictItem extends RegistrationRef, CheckVerdict {
  /** Name of the check. */
  readonly check: string;
}
/** Proposed by the leader only: who is out of rotation because it was not heard for its TTL, and who was heard again. Level 3. */
export interface Silence {
  readonly kind: 'silence';
  readonly items: readonly SilenceItem[];
}
export interface SilenceItem extends RegistrationRef {
  /** Registry time, not 0, at which it is to be removed; undefined: it was heard again. */
  readonly silentUntilMs: number | undefined;
}
/** Proposed by the leader only: where virtual addresses come from, and that whoever waits for one gets it. Its time frees those of services that
 * are gone. Level 4. */
export interface Allocate {
  readonly kind: 'allocate';
  readonly range: Ipv4Range;
}
/** Lets somebody call, who shows the proof. Level 6. */
export interface MakeGrant {
  readonly kind: 'makeGrant';
  readonly name: string;
  readonly proof: Proof;
  /** At least one. */
  readonly rules: readonly Rule[];
  /** Unix time; 0: never. */
  readonly endsAtMs: number;
  /** Of the call. Where the one of this name was made with the same, its proof is exchanged. */
  readonly requestId: string;
  /** `first`: from now on whoever shows nothing may do nothing; refused where that is so. `again`: in the place of the one with this name. */
  readonly purpose: 'make' | 'first' | 'again';
}
/** Level 6. */
export interface ChangeGrant {
  readonly kind: 'changeGrant';
  readonly name: string;
  /** undefined leaves them. */
  readonly rules: readonly Rule[] | undefined;
  /** undefined leaves it. */
  readonly endsAtMs: number | undefined;
}
/** Level 6. */
export interface RevokeGrant {
  readonly kind: 'revokeGrant';
  readonly name: string;
}
export type CommandBody =
  | Register
  | RegisterBatch
  | Deregister
  | SetStatus
  | Expire
  | Verdict
  | Silence
  | Allocate
  | MakeGrant
  | ChangeGrant
  | RevokeGrant;
export type CommandKind = CommandBody['kind'];

/** One command as applied. `fingerprint` (64 bits, hex) covers the body as the client sent it: the same request_id with another is refused. */
export interface Command {
  readonly header: CommandHeader;
  readonly fingerprint: string;
  readonly body: CommandBody;
}

/** Who has an id, or had it before somebody else took it. */
export interface Holder {
  readonly namespace: string;
  readonly instanceId: string;
  readonly serviceName: string;
  readonly host: string;
  readonly port: number;
  readonly generation: Revision;
}

export interface Replaced {
  readonly count: number;
  /** The first of them, MAX_REPLACED_TOLD at most: an answer is remembered for long. */
  readonly first: readonly Holder[];
}

/** What apply answers. Refusals are answers too: they are remembered under the request_id and replayed. */
export type ApplyResult =
  | {
      readonly kind: 'registered';
      readonly revision: Revision;
      readonly generations: readonly Revision[];
      /** Whose ids were taken: of another service, or at another address. Absent where there are none, and at level 1. */
      readonly replaced?: Replaced;
    }
  /** Somebody else has the id, which was to be free. Level 2. */
  | { readonly kind: 'taken'; readonly revision: Revision; readonly holder: Holder }
  | { readonly kind: 'deregistered'; readonly revision: Revision; readonly existed: boolean }
  | { readonly kind: 'statusSet'; readonly revision: Revision }
  | { readonly kind: 'expired'; readonly revision: Revision; readonly count: number }
  /** To verdicts and silences: how many instances changed. Level 3. To an allocation: how many services got an address. */
  | { readonly kind: 'noted'; readonly revision: Revision; readonly count: number }
  | { readonly kind: 'notFound'; readonly revision: Revision }
  | {
      readonly kind: 'generationNotCurrent';
      readonly revision: Revision;
      readonly current: Revision;
    }
  | { readonly kind: 'requestIdReused'; readonly revision: Revision }
  | { readonly kind: 'tooManyInstances'; readonly revision: Revision; readonly limit: number }
  /** Of these: level 6. */
  | { readonly kind: 'granted'; readonly revision: Revision }
  | { readonly kind: 'revoked'; readonly revision: Revision; readonly existed: boolean }
  /** `closed`: there was a first grant. `taken`: the name is. `full`: there are as many as there may be. */
  | {
      readonly kind: 'notGranted';
      readonly revision: Revision;
      readonly why: 'closed' | 'taken' | 'full';
    }
  /** Whoever asked has shown nothing, or a grant that is gone. */
  | { readonly kind: 'unknownCaller'; readonly revision: Revision }
  /** Their grant does not allow it. `what`: as in `payments/web`. */
  | {
      readonly kind: 'denied';
      readonly revision: Revision;
      readonly right: Right;
      readonly what: string;
    };
