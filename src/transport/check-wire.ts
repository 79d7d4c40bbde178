// Wire encoding of the health check frames as positional arrays. Check results are encoded like the
// body of the `recordChecks` command, with which the leader records them in the log.
import {
  uintAt,
  type Fields,
  asFields,
  flagAt,
  asList,
  MalformedArrayError,
} from '../lib/positional.ts';
import type { CheckResults, CheckerStatus, CheckAssignment } from '../ports/peer-protocol.ts';
import { commandBodyFromArray, commandBodyToArray } from '../registry/index.ts';
import { nodeIdAt } from './fields.ts';

type CheckFrame = CheckerStatus | CheckAssignment | CheckResults;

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
  }
}
