/** Lets a worker parse each ES module once, although Jest loads it again for each test file. */

import { cachedDataVersionTag } from 'node:v8'
import vm from 'node:vm'

/** V8's compiled form of each module, by path. It holds no state of the module. */
const compiled = new Map()

vm.SourceTextModule &&= class extends vm.SourceTextModule {
  constructor(source, options = {}) {
    // The tag changes when a test sets a flag of V8, which then rejects the earlier data.
    const tag = cachedDataVersionTag()
    const known = compiled.get(options.identifier)
    const cachedData = known?.source === source && known.tag === tag ? known.data : undefined
    super(source, { ...options, cachedData })
    // Cached code can lose the callback through which Jest serves a dynamic import.
    if (cachedData === undefined && !source.includes('import('))
      compiled.set(options.identifier, { source, tag, data: this.createCachedData() })
  }
}
