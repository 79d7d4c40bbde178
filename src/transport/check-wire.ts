// Wire encoding of the health check frames as positional arrays. Check results are encoded like the
// body of the `recordChecks` command, with which the leader records them in the log.
import {
  uintAt,
  type Fields,
  asFields,
  flagAt,
  asList,
  MalformedArrayError,
  textAt,
} from '../lib/positional.ts';
import type {
  CheckResults,
  CheckerStatus,
  CheckAssignment,
  ProbeRequest,
  ProbeResponse,
} from '../ports/peer-protocol.ts';
import { commandBodyFromArray, commandBodyToArray } from '../registry/index.ts';
import { enumCodec, nodeIdAt, revisionAt } from './fields.ts';

type CheckFrame = CheckerStatus | CheckAssignment | CheckResults | ProbeRequest | ProbeResponse;

const results = enumCodec<ProbeResponse['result']>({
  passed: 0,
  warning: 1,
  failed: 2,
  unknown: 3,
});

/** Returns the fields that follow the frame kind. */
export function checkFrameToFields(frame: CheckFrame): Fields {
  switch (frame.kind) {
    case 'checkerStatus':
      return [frame.canProbe, frame.reportedMs];
    case 'checkAssignment': {
      const { term, number, checkers, allPartitioned, reportedMs } = frame;
      return [term, number, checkers, allPartitioned, reportedMs];
    }
    case 'checkResults': {
      const { term, number, items } = frame;
      return [term, number, commandBodyToArray({ kind: 'recordChecks', items })];
    }
    case 'probeRequest':
      return [frame.id, frame.namespace, frame.instanceId, frame.generation, frame.check];
    case 'probeResponse':
      return [frame.id, results.numberOf(frame.result), frame.output];
  }
}

/** `fields` is the whole frame, including its kind. */
export function checkFrameFromFields(kind: CheckFrame['kind'], fields: Fields): CheckFrame {
  switch (kind) {
    case 'checkerStatus':
      asFields(fields, 3, kind);
      return {
        kind,
        canProbe: flagAt(fields, 1, `${kind}.canProbe`),
        reportedMs: uintAt(fields, 2, `${kind}.reportedMs`),
      };
    case 'checkAssignment': {
      asFields(fields, 6, kind);
      const checkers = asList(fields[3], `${kind}.checkers`);
      return {
        kind,
        term: uintAt(fields, 1, `${kind}.term`),
        number: uintAt(fields, 2, `${kind}.number`),
        checkers: checkers.map((_, at) => nodeIdAt(checkers, at, `${kind}.checkers`)),
        allPartitioned: flagAt(fields, 4, `${kind}.allPartitioned`),
        reportedMs: uintAt(fields, 5, `${kind}.reportedMs`),
      };
    }
    case 'checkResults': {
      asFields(fields, 4, kind);
      const body = commandBodyFromArray(fields[3]);
      if (body.kind !== 'recordChecks')
        throw new MalformedArrayError(`${kind}: unexpected ${body.kind}`);
      return {
        kind,
        term: uintAt(fields, 1, `${kind}.term`),
        number: uintAt(fields, 2, `${kind}.number`),
        items: body.items,
      };
    }
    case 'probeRequest':
      asFields(fields, 6, kind);
      return {
        kind,
        id: uintAt(fields, 1, `${kind}.id`),
        namespace: textAt(fields, 2, `${kind}.namespace`),
        instanceId: textAt(fields, 3, `${kind}.instanceId`),
        generation: revisionAt(fields, 4, `${kind}.generation`),
        check: textAt(fields, 5, `${kind}.check`),
      };
    case 'probeResponse':
      asFields(fields, 4, kind);
      return {
        kind,
        id: uintAt(fields, 1, `${kind}.id`),
        result: results.nameAt(fields, 2, `${kind}.result`),
        output: textAt(fields, 3, `${kind}.output`),
      };
  }
}
