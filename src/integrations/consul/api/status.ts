// The Status routes, which report the Raft leader and peers. They require no token.
import { type ConsulContext, type ConsulRoute, jsonResponse } from './route.ts';

export function statusRoutes({ node }: ConsulContext): readonly ConsulRoute[] {
  return [
    {
      method: 'GET',
      path: '/status/leader',
      async handle() {
        const { members, leaderId } = node.status();
        return jsonResponse(members.find(({ nodeId }) => nodeId === leaderId)?.peerAddress ?? '');
      },
    },
    {
      method: 'GET',
      path: '/status/peers',
      async handle() {
        const voters = node.status().members.filter(({ learner }) => !learner);
        return jsonResponse(voters.map(({ peerAddress }) => peerAddress));
      },
    },
  ];
}
