/** Blocks the real event loop, without using the CPU. */

/** Returns after `ms` milliseconds, in which this thread runs no timer and reads nothing. */
export function blockEventLoop(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}
