// The WebAssembly build of llhttp in the package undici, which has no types for it.
declare module 'undici/lib/llhttp/llhttp-wasm.js' {
  const bytes: Uint8Array;
  export = bytes;
}
