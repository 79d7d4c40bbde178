// Awaits requests of node:http and node:https, which take options that fetch does not.
import type { ClientRequest, IncomingMessage } from 'node:http';

export const responseTo = (request: ClientRequest): Promise<IncomingMessage> =>
  new Promise((resolve, reject) => void request.once('response', resolve).on('error', reject));

/** Discards the body. */
export const statusCodeOf = async (request: ClientRequest): Promise<number | undefined> =>
  (await responseTo(request)).resume().statusCode;
