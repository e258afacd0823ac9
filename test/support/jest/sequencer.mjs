/**
 * Starts the slow test files first, so that no worker runs one of them alone at the end. Those that
 * collect garbage lead, because that takes longer once other files have filled a worker's heap.
 */

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

const Sequencer = createRequire(import.meta.url)('@jest/test-sequencer').default

function getPriority({ path }) {
  if (!path.endsWith('.slow.test.ts')) return 0
  return /expose-gc|support\/cost\.js/.test(readFileSync(path, 'utf8')) ? 2 : 1
}

export default class SlowFirst extends Sequencer {
  async sort(tests) {
    const priorities = new Map(tests.map((test) => [test, getPriority(test)]))
    return (await super.sort(tests)).sort((a, b) => priorities.get(b) - priorities.get(a))
  }
}
