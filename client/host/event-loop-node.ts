/** Detects blocks of this thread's event loop with a timer, which never keeps the process alive. */

import { EventLoop } from './event-loop.js'
import { SharedLoopTimes } from './renewal/shared-times.js'
import { runInCleanContext } from './runtime/clean-context.js'
import { clearTimeout, performance, setTimeout } from './runtime/real-timers.js'

/** Delay of the timer, and the time without it after which the loop counts as blocked. */
const USUAL = { delayMs: 100, gapMs: 150 }
/** In a series of blocks, each turn uses up `gapMs` of a time limit, and a call needs many turns. */
const AFTER_BLOCK = { delayMs: 20, gapMs: 50 }

let timer: NodeJS.Timeout | undefined
let shared: SharedLoopTimes | undefined

/** The event loop of this thread. Blocks are detected only while it has a listener. */
export const nodeLoop = new EventLoop((isObserved) => {
  clearTimeout(timer)
  if (isObserved) runInCleanContext(recordTurn)
  else nodeLoop.recordTurn(performance.now())
})

/** Returns memory in which another thread can read the state of {@link nodeLoop}. */
export function shareLoopTimes(): SharedArrayBuffer {
  shared ??= new SharedLoopTimes()
  shared.write(nodeLoop)
  nodeLoop.onProgress = () => shared?.write(nodeLoop)
  return shared.memory
}

function recordTurn(): void {
  const nowMs = performance.now()
  const { delayMs, gapMs } = nowMs > nodeLoop.blockedFromMs ? AFTER_BLOCK : USUAL
  timer = setTimeout(recordTurn, delayMs).unref()
  nodeLoop.recordTurn(nowMs, nowMs + gapMs)
  shared?.write(nodeLoop)
}
