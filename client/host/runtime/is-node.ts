/** Tells Node from the runtimes that imitate its modules. */

/** False on Deno and Bun, whose threads and sockets differ in details. */
export const IS_NODE = !('deno' in process.versions || 'bun' in process.versions)
