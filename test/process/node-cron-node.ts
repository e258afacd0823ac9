/**
 * A process for node-cron.slow.test.ts: schedules a task for every second, whose runs never finish.
 *
 * Prints `ran <slot>` when a run starts; the slot is the scheduled time. The argument is an
 * endpoint of the cluster.
 */

import { connect } from '../../client/index.js'
import { scheduleOn } from '../../recipes/adapters/node-cron/node-cron.js'

const client = connect({ endpoints: process.argv[2]! })
scheduleOn(
  client,
  '* * * * * *',
  ({ date }) => {
    console.log(`ran ${date.toISOString()}`)
    return new Promise(() => {})
  },
  { name: 'report' },
)
// Exit with the parent process.
process.stdin.resume().once('end', () => process.exit())
