/** Canaries that take work from a slow process, or leave it with one that should lose it. */

import type { Canary } from './canary.js'

const SEARCH = { workload: 'stalls', seedsMax: 100 } as const

/** In this order, they break H1 twice, H2 twice, H3 to H6, H2 and H4 of `hand-over-rules.ts`. */
export const STALL_CANARIES: readonly Canary[] = [
  {
    name: 'drain-frees-running-work',
    description: 'A lost session deletes all its keys, also those whose callbacks still run.',
    patches: [
      {
        file: 'recipes/core/session/lease-drain.js',
        find: '!this.#retained.has(toText(key))',
        replace: 'true',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'leader-counts-own-stall',
    description: 'A leader that was frozen revokes the leases that it could not renew meanwhile.',
    patches: [
      { file: 'server/state/leases/lessor.js', find: 'this.#clock.confirmServing();', replace: '' },
    ],
    ...SEARCH,
  },
  {
    name: 'thread-renews-forever',
    description: 'The renewal thread ignores blockedMsMax, so an endless loop keeps its work.',
    patches: [
      {
        file: 'client/host/renewal/lease-renewer.js',
        find: '> blockedMsMax',
        replace: '> Infinity',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'ended-callback-retains-key',
    description: 'A lost session keeps a key although its callback has ended.',
    patches: [
      {
        file: 'recipes/core/callbacks/callback.js',
        find: 'this.#session.retained.delete(this);',
        replace: '',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'aborted-once-counts',
    description:
      'The result of once() is stored after its signal has aborted, if the key is still there.',
    patches: [
      { file: 'recipes/coordinator/once.js', find: '!callback.keepsWork', replace: 'false' },
    ],
    ...SEARCH,
  },
  {
    name: 'locks-tolerate-outages',
    description:
      'The grace period of outageMsMax applies to every session, also to those of locks.',
    patches: [
      {
        file: 'recipes/core/session/lease-deadline.js',
        find: '+ this.#options.graceMs',
        replace: '+ 600_000',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'thread-renewals-unseen',
    description: 'The client does not learn of the renewals of its thread, and aborts its signals.',
    patches: [
      {
        file: 'client/host/renewal/lease-renewer.js',
        find: 'sentAtMs + ttlSeconds * 1000',
        replace: '0',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'blocked-waiter-wins',
    description:
      'The thread renews the waiters of a blocked process, which win locks that they cannot use.',
    patches: [
      {
        file: 'client/host/renewal/lease-renewer.js',
        find: 'blockedMs >= Math.min(',
        replace: 'false && blockedMs >= Math.min(',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'stopped-leader-stays',
    description:
      'A leader that has stopped its work keeps the leadership until its callback returns.',
    patches: [
      {
        file: 'recipes/core/callbacks/callback.js',
        find: "(kind === 'leader' || (kind",
        replace: '((kind',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'withdrawn-key-is-granted',
    description: 'A waiter whose key the thread has deleted believes an earlier grant.',
    patches: [
      {
        file: 'recipes/locks/lock-protocol.js',
        find: 'if (waitingKey?.end() ?? true)',
        replace: 'if (waitingKey?.end() || true)',
      },
    ],
    ...SEARCH,
  },
]
