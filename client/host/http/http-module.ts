/** Loads `node:http` without its WebSocket client. */

/**
 * Returns `node:http`. On Node 22, an `import` of it also starts the WebAssembly of the WebSocket
 * client, which reserves 10 GiB of address space, and ends the process if a limit forbids that.
 */
export function loadHttp(): typeof import('node:http') {
  return process.getBuiltinModule('node:http')
}
