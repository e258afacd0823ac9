/** Starts some test files before the others. In a new checkout, Jest orders files only by size. */

import { resolve } from 'node:path'
import Sequencer from '@jest/test-sequencer'

const FIRST = [
  // These are small but take long, so they would run alone at the end.
  'test/recipes/fleet.sim.test.ts',
  'test/sim/seeds/seeds.sim.test.ts',
  'test/sim/queues/workload.sim.test.ts',
  'test/sim/canaries/found.sim.test.ts',
  'test/sim/sim.sim.test.ts',
  'bench/stalls/matrix.slow.test.ts',
  'test/process/networks/networks.slow.test.ts',
  'test/deploy/docker.slow.test.ts',
  'test/deploy/kubernetes/kubernetes.slow.test.ts',
  'recipes/adapters/peer-versions.slow.test.ts',
].map((path) => resolve(import.meta.dirname, '../../..', path))

export default class PrioritySequencer extends Sequencer {
  sort(tests) {
    return super.sort(tests).sort((a, b) => FIRST.includes(b.path) - FIRST.includes(a.path))
  }
}
