/** Canaries for each rule of `shard-rules.ts`. */

import type { Canary } from './canary.js'

const SEARCH = { workload: 'shards', seedsMax: 100 } as const

/** In this order, they break `one owner` twice, `rising tokens`, `even shares` and `no needless move`. */
export const SHARD_CANARIES: readonly Canary[] = [
  {
    name: 'shard-moves-while-running',
    description: 'A shard moves when its signal aborts, and not when its callback has ended.',
    patches: [
      {
        file: 'recipes/shards/shard-term.js',
        find: 'await this.#call()',
        replace: 'await Promise.race([this.#call(), stopped.then(() => ({}))])',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'shard-starts-beside-own-callback',
    description: 'After a loss, an instance starts a shard whose last callback it still runs.',
    patches: [
      {
        file: 'recipes/shards/shard-term.js',
        find: 'Promise.race([callbacks.get(this.shard), stopped])',
        replace: 'undefined',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'shard-token-of-member',
    description: "A term has the revision of its instance's join as its token.",
    patches: [
      {
        file: 'recipes/shards/shard-term.js',
        find: 'const { shard, fencingToken } = this;',
        replace:
          'const { shard } = this, fencingToken = (this.#session.firstToken ??= this.fencingToken);',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'shard-surplus-stays',
    description: 'An instance keeps one shard more than its quota.',
    patches: [
      {
        file: 'recipes/shards/shard-member.js',
        find: 'kept.length - (quota ?? kept.length)',
        replace: 'kept.length - (quota ? quota + 1 : (quota ?? kept.length))',
      },
    ],
    ...SEARCH,
  },
  {
    name: 'shard-remainder-to-oldest',
    description: 'The oldest instances always get the larger shares, whoever has them now.',
    patches: [
      { file: 'recipes/shards/quotas.js', find: 'hasMore(b) - hasMore(a) || ', replace: '' },
    ],
    ...SEARCH,
  },
]
