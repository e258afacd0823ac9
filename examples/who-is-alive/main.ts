/** A monitor follows three processes, of which one shuts down and one is killed. */

import { GroupMembership } from 'conclave/recipes'
import { type Worker, withWorkers } from '../workers.js'

await withWorkers(new URL('./worker.js', import.meta.url), async (client, start) => {
  const group = new GroupMembership<{ pid: number }>(client, 'example/alive')
  group.on('join', ({ member }) => console.log(`  join   ${member.id}, pid ${member.payload.pid}`))
  group.on('leave', ({ member }) => console.log(`  leave  ${member.id}`))
  await group.ready()

  const printMembers = async () => {
    const ids = (await group.members({ consistent: true })).map(({ id }) => id)
    console.log(`Alive: ${ids.sort().join(', ')}`)
  }
  const waitForLeave = ({ name }: Worker) =>
    new Promise<void>((resolve) =>
      group.on('leave', ({ member }) => {
        if (member.id === name) resolve()
      }),
    )

  const [ann, bob, cid] = [start('ann'), start('bob'), start('cid')]
  for (const worker of [ann, bob, cid]) await worker.nextReport()
  await printMembers()

  console.log('ann shuts down and leaves at once:')
  await Promise.all([waitForLeave(ann), ann.stop()])
  await printMembers()

  console.log('bob is killed and leaves as soon as its connection closes:')
  await Promise.all([waitForLeave(bob), bob.kill()])
  await printMembers()
  await group.close()
})
