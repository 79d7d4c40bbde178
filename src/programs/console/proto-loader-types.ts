// Replaces @grpc/proto-loader in the console's type check. The generated types import it, and its
// declarations would make Node's globals visible to browser code.
export type Long = never;
