/** Worker process of `npm run sim`. */

import { keepStackTracesOutOfStore } from '../../simulator/stack-traces.js'
import { serve } from './serve.js'

keepStackTracesOutOfStore()
await serve(async () => {
  const [{ drawPlan }, { runPlan }, { banGlobals }] = await Promise.all([
    import('../plans/draw-plan.js'),
    import('../runs/run-plan.js'),
    import('../../simulator/banned.js'),
  ])
  return { drawPlan, runPlan, banGlobals }
})
