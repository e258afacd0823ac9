/** Sorts the exports of `conclave/recipes` into categories, by the file that declares them. */

import { Comment, CommentTag, Converter } from 'typedoc'

/** The folders of each category under `recipes/`. */
const FOLDERS = {
  Coordinator: ['coordinator'],
  Locks: ['locks'],
  Leaders: ['leadership'],
  Cron: ['cron'],
  Queues: ['queue'],
  'Service discovery': ['registry'],
  'Rate limits': ['rate-limiter'],
  'Topics and configuration': ['pubsub', 'config'],
  'Counters and transactions': ['counters', 'stm'],
  'Groups and barriers': ['membership', 'barriers'],
  'Sessions and errors': ['core'],
  Inspection: ['inspect'],
}
const LOW_LEVEL_FILES = /^recipes\/cron\/(gojob|run-coordinator)/

/** TypeDoc's option `categoryOrder`. */
export const CATEGORY_ORDER = [...Object.keys(FOLDERS), 'Low-level']

function findCategory(file) {
  if (LOW_LEVEL_FILES.test(file)) return 'Low-level'
  const folder = file.split('/')[1]
  return Object.keys(FOLDERS).find((title) => FOLDERS[title].includes(folder)) ?? 'Low-level'
}

/** A plugin for TypeDoc. It must follow the one that gives modules their import names. */
export function addCategories(app) {
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const exported of project.getChildByName(['conclave/recipes']).children) {
      const file = project.getSymbolIdFromReflection(exported)?.packagePath ?? ''
      const text = findCategory(file)
      const owner = exported.signatures?.[0] ?? exported
      owner.comment ??= new Comment()
      owner.comment.blockTags.push(new CommentTag('@category', [{ kind: 'text', text }]))
    }
  })
}
