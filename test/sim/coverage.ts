// Coverage counters of a run. A campaign in which a counter stays at zero has not tested that case
// and is inconclusive.

const counters = [
  'elections',
  'truncations',
  'stepDowns',
  'crashes',
  'powerCuts',
  'cleanStops',
  'pauses',
  'throttlings',
  'cuts',
  'resets',
  'diskStalls',
  'diskErrors',
  'slowDisks',
  'fatals',
  'healthyTimes',
  'probes',
  'tornWrites',
  'tornTailsCut',
  'statesDiscarded',
  'compactions',
  'snapshotsNeeded',
  'snapshotsOpened',
  'snapshotsPulled',
  'pullsBroken',
  'snapshotsResumed',
  'snapshotsGivenUp',
  'snapshotsInstalled',
  'logsReplaced',
  'joins',
  'configurationsCommitted',
  'promotions',
  'removals',
  'leadersRemoved',
  'replacements',
  'changesRefused',
  'transfers',
  'transfersStarted',
  'diskStepDowns',
  'fallsBehind',
  'wipedDisks',
  'flippedBits',
  'zeroedSectors',
  'truncatedSegments',
  'droppedSegments',
  'oldSegments',
  'foreignSegments',
  'unreadableSegments',
  'liveDamages',
  'corruptLogs',
  'forgottenWrites',
  'lostWritesFound',
  'rejoinLosses',
  'damagedRecords',
  'lostRecords',
  'damagedStages',
  'foreignStages',
  'unreadableStates',
  'oldStates',
  'foreignStates',
  'damagedStatesFound',
  'statesRepaired',
  'scrubs',
  'chunksGarbled',
  'chunksRefused',
  'snapshotsRefused',
  'damagedLogs',
  'rejoins',
  'notesHeld',
  'lossesBeforeNotes',
  'fullDisks',
  'shortages',
  'writesOnFullDisks',
  'starvedLogs',
  'statesDeferred',
  'pausesOfAll',
  'bridges',
  'splits',
  'leadersDeposed',
  'segments',
  'fetches',
  'lostMessages',
  'repeatedMessages',
  'responseReplays',
  'retransmissions',
  'brokenStreams',
  'staleReplies',
  'clockGaps',
  'backlogs',
  'backlogsRead',
  'writes',
  'unknownOutcomes',
  'rejections',
  'refusals',
  'deduplicated',
  'registersUnchanged',
  'fencedWrites',
  'batches',
  'beatsAcknowledged',
  'beatsFenced',
  'beatsUnknown',
  'expiries',
  'verdicts',
  'checksFailed',
  'addresses',
  'allocations',
  'linearizableReads',
  'boundedReads',
  'staleReads',
  'readFailures',
  'pagedLists',
  'pagedListsAborted',
  'watchMessages',
  'watchResumes',
  'watchResets',
  'watchMerges',
  'blockedSinks',
  'redefinitions',
  'reweightings',
  'failovers',
  'drains',
  'lastResorts',
  'lastResortsByChecks',
  'lastResortRecoveries',
  'lastResortsTimedOut',
  'candidatesOutranked',
  'candidatesStopped',
  'loneCandidates',
  'addressesReused',
  'commandsGuarded',
  'sharesExceeded',
  'connectionsClosed',
  'closesBehindFirewalls',
  'connectionsMoved',
  'movesBehindFirewalls',
  'instancesKilled',
  'portsTaken',
  'crashesRecorded',
  'crashesDetectedInTime',
  'connectedCandidates',
  'connectionChanges',
  'restores',
  'restoredCandidates',
] as const;

/** Only meaningful in runs with access control. */
const accessCounters = [
  'grantsGiven',
  'grantsEnded',
  'rightsUsed',
  'rightsRefused',
  'definitionsDenied',
] as const;

const allCounters = [...counters, ...accessCounters];
export type Counter = (typeof allCounters)[number];

export class Coverage {
  readonly #counts = new Map<Counter, number>();

  count(counter: Counter, by = 1): void {
    this.#counts.set(counter, this.of(counter) + by);
  }

  of(counter: Counter): number {
    return this.#counts.get(counter) ?? 0;
  }

  add(other: Coverage): void {
    for (const counter of allCounters) this.count(counter, other.of(counter));
  }

  get missing(): readonly Counter[] {
    return allCounters.filter((counter) => this.of(counter) === 0);
  }

  toString(): string {
    const isGuarded = accessCounters.some((counter) => this.of(counter) > 0);
    const shown = isGuarded ? allCounters : counters;
    return shown.map((counter) => `${counter} ${this.of(counter)}`).join(', ');
  }
}
