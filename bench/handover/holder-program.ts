/** A process that acquires the lock in its argument, and holds it until it is killed. */

import { openLock } from './locks.js'

await (await openLock(JSON.parse(process.argv[2]!))).acquire()
process.send!('held')
