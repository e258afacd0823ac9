/** Canaries that send requests to the wrong instances. */

import type { Canary } from './canary.js'

const SEARCH = { workload: 'discovery', seedsMax: 400 } as const

/** In this order, they break D2, D5 and D7 of `discovery-rules.ts`. */
export const DISCOVERY_CANARIES: readonly Canary[] = [
  {
    name: 'few-instances-get-all',
    description: 'Instances that have lost the store get requests only if no other is left.',
    patches: [
      {
        file: 'recipes/registry/protection.js',
        find: 'seesResponses ? 0.5 : 0',
        replace: '0',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'ended-instance-stays',
    description:
      'A caller keeps a vanished instance although its address has refused a connection.',
    patches: [
      {
        file: 'recipes/registry/instance-rule.js',
        find: "registered: 'last-resort', vanished: 'never'",
        replace: "registered: 'last-resort', vanished: 'last-resort'",
      },
    ],
    ...SEARCH,
  },
  {
    name: 'up-before-first-pass',
    description: 'An instance is up while its health check has not passed yet.',
    patches: [
      {
        file: 'recipes/registry/registration.js',
        find: "? 'down' : 'starting'",
        replace: "? 'down' : 'up'",
      },
    ],
    ...SEARCH,
  },
]
