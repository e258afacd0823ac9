/** Loads `node:http` without its WebSocket client. */

/**
 * Returns `node:http`. An `import` of it also loads the WebSocket client, which takes 40 ms and
 * 17 MB.
 */
export function loadHttp(): typeof import('node:http') {
  return process.getBuiltinModule('node:http')
}
