/** A process that is a member of a group while it runs. */

import { once } from 'node:events'
import { connect } from 'conclave'
import { GroupMembership } from 'conclave/recipes'

const [endpoints = '', memberId = ''] = process.argv.slice(2)
const client = connect({ endpoints: endpoints.split(',') })
const group = new GroupMembership(client, 'example/alive', { memberId, ttlSeconds: 4 })
await group.join({ pid: process.pid })
process.send?.('joined')

await once(process, 'disconnect')
await group.leave()
await group.close()
client.close()
