/** Topics, their cursors, subscriptions and listeners. */

import { Topic } from '../../../recipes/index.js'
import { type Call, nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'

function topic(s: Side): Topic<unknown> {
  const options = s.choose().pick([{}, { retention: { count: 100 } }])
  return s.isStandalone ? new Topic(s.keyspace, s.name, options) : s.app.topic(s.name, options)
}

/** Publishes some messages, and lets a cursor for each call acknowledge the first one. */
async function fill(s: Scene) {
  const theirs = topic(s.other)
  const first = await theirs.publish('first')
  await s.each((id) => theirs.cursor(id).ack({ revision: first }))
  for (let left = s.random.int(3); left > 0; left--) await theirs.publish(left)
  return { one: topic(s), revision: await theirs.publish('last') }
}

async function readLast(_: unknown, { other }: Call) {
  const theirs = topic(other)
  let left = await theirs.length()
  for await (const { value } of theirs.subscribe({ from: 'oldest' })) if (--left === 0) return value
}

export const TOPIC_ROWS = [
  ...rows('Topic', 'produces timeoutMs input', fill, readLast, {
    publish: ({ one }, c) => one.publish(c.value, c.options),
  }),
  ...rows('Topic', 'local', topic, { cursor: (one, c) => one.cursor(c.id) }),
  ...rows('Topic', 'reads timeoutMs', fill, { length: ({ one }, c) => one.length(c.options) }),
  ...rows('Topic', 'reads signal', fill, {
    subscribe: ({ one }, c) => one.subscribe({ from: 'oldest', ...c.options }).next(),
  }),
  ...rows('Topic', 'reads signal handler', fill, {
    listen: ({ one }, c) => one.listen(c.callback, { from: 'oldest', ...c.options }),
  }),
  ...rows('Topic', 'writes signal handler', fill, {
    'listen (new cursor)': ({ one }, c) =>
      one.listen(c.callback, { from: one.cursor(`${c.id}-new`), ...c.options }),
  }),
  ...rows('TopicSubscription', 'reads signal', topic, {
    ready: (one, c) => one.subscribe(c.options).ready(),
  }),
  ...rows('TopicListener', 'local', (s) => topic(s).listen(nothing), {
    close: (listener) => listener.close(),
  }),
  ...rows('TopicCursor', 'reads timeoutMs', fill, {
    position: ({ one }, c) => one.cursor(c.id).position(c.options),
  }),
  ...rows('TopicCursor', 'writes timeoutMs', fill, {
    ack: ({ one, revision }, c) => one.cursor(c.id).ack({ revision }, c.options),
    forget: ({ one }, c) => one.cursor(c.id).forget(c.options),
  }),
]
