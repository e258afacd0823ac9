/** Our environment with less optimization. Slow tests measure time and heap, and do not use it. */

import { setFlagsFromString } from 'node:v8'

export { default } from './environment.mjs'

// Optimized code is lost with each file, so V8 should optimize only what runs often. Later versions
// of Node lack this flag.
if (process.versions.node.startsWith('20.')) setFlagsFromString('--interrupt-budget=500000')
