/** Canaries that send requests or probes to the wrong instances. */

import type { Canary } from './canary.js'

function createCanary(
  name: string,
  description: string,
  [file, find, replace]: readonly [string, string, string],
): Canary {
  const patches = [{ file: `recipes/registry/${file}.js`, find, replace }]
  return { name, description, patches, workload: 'discovery', seedsMax: 400 }
}

/** In this order, they break D1, D2, D3 twice, D4 three times, D5, D6 and D7 of `discovery-rules.ts`. */
export const DISCOVERY_CANARIES: readonly Canary[] = [
  createCanary('failed-calls-unlist', 'Failed calls take an instance off the list.', [
    'balancer',
    'all.filter(({ isPreferred }) => isPreferred)',
    'all.filter(({ isPreferred, isAvoided }) => isPreferred && !isAvoided)',
  ]),
  createCanary('outage-empties-list', 'A caller forgets its instances when it loses the store.', [
    'service-view',
    'this.#failureReporter.reportDisconnect(error);',
    'for (const id of this.knownInstances.storedIds) this.balancer.remove(id);',
  ]),
  createCanary('few-instances-get-all', 'A threshold has no effect.', [
    'known-instances',
    'Number(this.#protection.threshold)',
    '0',
  ]),
  createCanary('failed-probe-is-final', 'An instance that has failed a probe gets no other.', [
    'presence/instance-checks',
    "(speaksHttp(known) || presence === 'unknown')",
    "(speaksHttp(known) ? presence !== 'failed' : presence === 'unknown')",
  ]),
  createCanary('threshold-by-default', 'Vanished instances keep their shares unasked.', [
    'protection',
    'threshold = 0,',
    'threshold = 0.5,',
  ]),
  createCanary('ended-instance-stays', 'A vanished instance stays although its probe has failed.', [
    'presence/instance-checks',
    "'unreachable' ? 'failed' : result",
    "'unreachable' ? 'listening' : result",
  ]),
  createCanary('refusal-is-forgotten', 'Another program gets the calls of a dead instance.', [
    'presence/instance-checks',
    'this.#known.observe(...facts);',
    "this.#known.observe(facts[0], facts[1].hasRefused ? { presence: 'failed' } : facts[1]);",
  ]),
  createCanary('needless-probes', 'A caller probes instances that would get no requests.', [
    'presence/instance-checks',
    'isNeeded && (speaksHttp',
    '(speaksHttp',
  ]),
  createCanary('database-is-probed', 'An instance of another protocol is probed again and again.', [
    'presence/instance-checks',
    "(speaksHttp(known) || presence === 'unknown')",
    'true',
  ]),
  createCanary('up-before-first-pass', 'An instance is up before its health check has passed.', [
    'registration',
    "? 'down' : 'starting'",
    "? 'down' : 'up'",
  ]),
]
