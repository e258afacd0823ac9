/** Our environment with less processor time. Slow tests measure the heap, and do not use it. */

import { setFlagsFromString } from 'node:v8'
import { disableStorages, listStorages } from './async-storages.mjs'
import './code-cache.mjs'
import LeakCheckingEnvironment from './environment.mjs'

// Optimized code is lost with each file, so V8 should optimize only what runs often. Later versions
// of Node lack this flag.
if (process.versions.node.startsWith('20.')) setFlagsFromString('--interrupt-budget=500000')

export default class FastEnvironment extends LeakCheckingEnvironment {
  #storagesBefore = []

  handleTestEvent({ name, test }) {
    super.handleTestEvent({ name })
    if (name === 'test_start') this.#storagesBefore = listStorages()
    if (name === 'test_done' && !test.concurrent) disableStorages(this.#storagesBefore)
  }

  teardown() {
    return super.teardown().finally(disableStorages)
  }
}
