/** fast-check, with the seed of the test run. A failing property prints that seed. */

import * as fc from 'fast-check'
import { FIRST_SEED } from './depth.js'

fc.configureGlobal({ seed: FIRST_SEED })

export default fc
