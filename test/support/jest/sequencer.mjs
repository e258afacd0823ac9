/** Starts the slow test files first, so that no worker runs one of them alone at the end. */

import { createRequire } from 'node:module'

const Sequencer = createRequire(import.meta.url)('@jest/test-sequencer').default
const isSlow = ({ path }) => Number(path.endsWith('.slow.test.ts'))

export default class SlowFirst extends Sequencer {
  async sort(tests) {
    return (await super.sort(tests)).sort((a, b) => isSlow(b) - isSlow(a))
  }
}
