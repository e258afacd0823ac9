/** Starts the faults that the plan of a run contains. */

import { FAULT_KINDS } from '../plans/fault-kinds.js'
import type { Plan } from '../plans/plan.js'
import type { Fleet } from '../runs/fleet.js'
import { BEYOND_PROMISE_FAULTS, BEYOND_SETTINGS } from './beyond-faults.js'
import { diskFaults } from './disk-faults.js'
import { Episodes } from './episodes.js'
import { membershipFaults } from './membership-faults.js'
import { networkFaults } from './network-faults.js'
import { invalidCertificateFault } from './peer-tls.js'
import { processFaults } from './process-faults.js'

/** Starts all kinds of faults in the plan. They occur until the fault phase ends. */
export function startFaults(fleet: Fleet, plan: Plan, onCrash: (error: unknown) => void): Episodes {
  const endMs = fleet.simulation.clock.now() + plan.safetyMs
  const episodes = new Episodes(fleet.simulation, endMs, onCrash)
  const kinds = {
    ...processFaults(fleet),
    ...networkFaults(fleet),
    ...diskFaults(fleet),
    ...membershipFaults(fleet),
  }
  for (const kind of FAULT_KINDS) {
    const settings = plan.faults[kind]
    if (settings) episodes.begin(kind, settings, kinds[kind])
  }
  const { beyondPromise, peerTls } = plan
  if (peerTls?.invalidCertificate)
    episodes.begin('invalidCertificate', peerTls.invalidCertificate, invalidCertificateFault(fleet))
  if (beyondPromise !== null)
    episodes.begin(beyondPromise, BEYOND_SETTINGS, BEYOND_PROMISE_FAULTS[beyondPromise](fleet))
  return episodes
}
