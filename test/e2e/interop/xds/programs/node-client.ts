// The grpc-js client. For each input line "ID TARGET", it makes one call and prints "ID OUTCOME".
import { createInterface } from 'node:readline';
import { register } from '@grpc/grpc-js-xds';
import { GrpcCaller } from '../grpc-caller.ts';

register();
const caller = new GrpcCaller();
console.log('ready');
for await (const line of createInterface(process.stdin)) {
  const [id = '', target = ''] = line.split(' ');
  void caller.call(target).then((outcome) => console.log(id, outcome));
}
process.exit(0);
