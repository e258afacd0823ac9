/** Reports the cursors of topics that are far behind, and so take up space or have lost messages. */

import type { KeyValue } from '../client/index.js'
import { Catalog } from '../recipes/inspect/catalog.js'
import type { InspectListOptions, Inspector } from '../recipes/inspect/inspector.js'
import { COUNT, Reader } from '../recipes/inspect/reader.js'
import { createValueTest, type Recognize, searchPaths } from '../recipes/inspect/search.js'
import { DEFAULT_RETENTION } from '../recipes/pubsub/retention.js'
import {
  findCursorStart,
  formatRevision,
  parseFloor,
  parseRevision,
  TopicStore,
} from '../recipes/pubsub/topic-store.js'
import type { Finding } from './report.js'

/** Upper bound on the topics of one page, and on the cursors that one read returns. */
const TOPICS_MAX = 1_000
const CURSORS_MAX = 1_000
const UNREAD_MAX = DEFAULT_RETENTION.count

const CURSOR_KEY = /^(.*[^/])\/cursor\/[^/]+$/s
const NEWEST = { sort: 'createRevision', order: 'descending', limit: UNREAD_MAX + 1 } as const

/** Checks one page of topics. @throws {ConclaveError} */
export async function checkTopics({ client, prefix }: Inspector, page: InspectListOptions) {
  const reader = new Reader(client, prefix, page)
  const catalog = createCatalog(reader)
  const { items, next } = await catalog.list({ limit: TOPICS_MAX, after: page.after })
  const stores = items.map((path) => new TopicStore(client, path))
  const folders = stores.map(({ cursors }) => cursors.prefix)
  const allCursors = await reader.readFolders(folders, CURSORS_MAX)
  const found = await reader.readEach(stores, ({ floorKey, messages }) => [
    [floorKey],
    [messages, COUNT],
  ])
  const findings: Finding[] = []
  for (const [i, store] of stores.entries()) {
    const [cursors, [floorKey, messages]] = [allCursors[i]!, found[i]!]
    const floor = parseFloor(floorKey!.kvs[0])
    const isLong = cursors.length > 0 && messages!.count > UNREAD_MAX
    const newest = isLong ? (await reader.listKeys(store.messages, NEWEST)).kvs : []
    const subject = catalog.isCoordinated(store.name)
      ? catalog.toName(store.name)
      : `./${store.name}`
    for (const cursor of cursors) {
      const start = findCursorStart(cursor, floor)
      const hasMissed = start <= floor.revision
      if (hasMissed || start <= (newest[UNREAD_MAX]?.createRevision ?? -1))
        findings.push(toFinding(subject, store, cursor, hasMissed))
    }
  }
  return { findings, checked: items.length, next, isPartial: reader.isPartial }
}

/** Outside of a Coordinator's keys, it finds only topics that have a cursor. */
function createCatalog(reader: Reader): Catalog {
  const isCursor = createValueTest(reader, (kv) => kv.text() === formatRevision(parseRevision(kv)))
  const recognize: Recognize = async (kv) => {
    const path = CURSOR_KEY.exec(kv.keyString)?.[1]
    return path !== undefined && (await isCursor(path, kv)) ? path : undefined
  }
  return new Catalog(reader, {
    noun: 'topic',
    folder: 'topics',
    searchOthers: (after) => searchPaths(reader, undefined, recognize, after),
    exists: async (path) => (await reader.read({ prefix: `${path}/` }, COUNT)).count > 0,
  })
}

function toFinding(
  subject: string,
  store: TopicStore,
  { keyString }: KeyValue,
  hasMissed: boolean,
): Finding {
  const name = keyString.slice(store.cursors.prefix.length)
  const state = hasMissed
    ? 'has not acknowledged messages that the topic has dropped'
    : `has not acknowledged over ${UNREAD_MAX} messages`
  return {
    check: 'topics',
    severity: 'warning',
    subject,
    problem: 'cursor is far behind',
    detail: `The cursor '${name}' ${state}. Its key is ${keyString}.`,
    remedy:
      "Start its subscriber. If that is gone for good, call cursor.forget(), which frees its messages at once. After 'conclave del <key>', a publisher does so later.",
  }
}
