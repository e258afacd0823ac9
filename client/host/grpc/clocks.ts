/** The clocks of the gRPC transport. They do not advance while the event loop is blocked. */

import { getRunningClock } from '../blocked-time.js'
import { ClientClock, nodeClock } from '../clock-node.js'

/** For the time limits of calls. */
export const runningClock = getRunningClock(nodeClock)

const released = new ClientClock()
released.release()

/** For timers that must not keep the process alive. */
export const backgroundRunningClock = getRunningClock(released)
