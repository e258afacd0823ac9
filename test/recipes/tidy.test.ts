/** Checks that the client and the recipes have one way to fail, wait and back off, and no cycles. */

import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path/posix'
import { expect, test } from '@jest/globals'

/** The code of every source file without its comments, by path. */
const SOURCES = new Map(
  ['client', 'recipes', 'doctor']
    .flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) =>
        join(folder, path.replaceAll('\\', '/')),
      ),
    )
    .filter((path) => path.endsWith('.ts') && !/\.test\.|\/generated\//.test(path))
    .map((path) => [path, readFileSync(path, 'utf8').replace(/\/\*[\s\S]*?\*\//g, '')]),
)

interface Rule {
  readonly rule: string
  readonly pattern: RegExp
  /** Code that the pattern must find. */
  readonly examples: readonly string[]
  /** Files in which the pattern may occur. */
  readonly except: RegExp
}

const RULES: readonly Rule[] = [
  {
    rule: 'errors are ConclaveErrors',
    pattern: /(new|extends) (Aggregate|Range|Syntax|Type)?Error\b(?! implements ConclaveError)/,
    examples: ["throw new TypeError('no')", 'class Full extends Error {'],
    // The errors of the wire format and of TLS become the `cause` of a ConclaveError.
    // `bundled-require.ts` fails like `require`, and `toError` wraps what a callback has thrown.
    except:
      /^client\/(errors|thrown-value|wire\/.*|host\/(tls\/.*|grpc\/credentials|bundled-require))\.ts/,
  },
  {
    rule: 'waits use sleep() and nextTurn()',
    pattern: /new Promise(<void>)?\(\((\w+)\) =>\s*\{?\s*[\w.#]*\.(after|soon)\([^\n]*\b\2\)/,
    examples: ['new Promise<void>((resolve) => this.#clock.after(10, resolve))'],
    except: /^client\/host\/clock\.ts/,
  },
  {
    rule: 'delays grow through computeBackoffMs()',
    pattern: /(Ms|MS\w*) \* 2 \*\*|Math\.min\((2 \* [\w.#]+|[\w.#]+ \* 2),|[mM]s \*= 2/,
    examples: ['minMs * 2 ** failures', 'ms = Math.min(2 * ms, MS_MAX)', 'delayMs *= 2'],
    // These files lengthen time limits and intervals between checks; they retry nothing.
    except:
      /^client\/(backoff|connection\/endpoint|lease\/keep-alive|pipeline\/(leader-preference|response-timeout))\.ts/,
  },
  {
    rule: 'delays are randomized through applyJitter()',
    pattern: /(Ms|MS\w*|\bms)\)? \* \(?[^\n]*random\.next\(\)|random\.next\(\) \* [\w.#]*(Ms|MS)/,
    examples: ['RETRY_MS * (0.5 + client.random.next())', 'random.next() * maxMs'],
    except: /^client\/backoff\.ts/,
  },
  {
    rule: 'time limits use withTimeLimit()',
    pattern: /Promise\.race\([^\n]*sleep\(/,
    examples: ['Promise.race([closed, sleep(clock, 10)])'],
    except: /^client\//,
  },
  {
    rule: 'state by client and name is in a ClientMap',
    pattern: /WeakMap<Keyspace, Map<string/,
    examples: ['new WeakMap<Keyspace, Map<string, Line>>()'],
    except: /^recipes\/core\/client-map\.ts/,
  },
]

test.each(RULES)('$rule', ({ pattern, examples, except }) => {
  for (const example of examples) expect(example).toMatch(pattern)
  const found = [...SOURCES]
    .filter(([path, code]) => !except.test(path) && pattern.test(code))
    .map(([path, code]) => `${path}: ${pattern.exec(code)![0]}`)
  expect(found).toEqual([])
})

test('the folders of the recipes do not import each other in a cycle, not even types', () => {
  const folderOf = (path: string) =>
    /^recipes\/(?:core\/)?([^/]+)/.exec(path)?.[1]?.replace(/\.[jt]s$/, '')
  const imported = new Map<string, Set<string>>()
  for (const [path, code] of SOURCES)
    for (const [, target] of code.matchAll(/(?:from |import\()'(\.[^']+)'/g)) {
      const [from, to] = [folderOf(path), folderOf(join(dirname(path), target!))]
      if (from && to && from !== to) imported.set(from, new Set(imported.get(from)).add(to))
    }
  expect(imported.get('locks')).toContain('session')
  const cycles = [...imported].filter(([folder, direct]) => {
    const reached = new Set(direct)
    for (const other of reached) for (const next of imported.get(other) ?? []) reached.add(next)
    return reached.has(folder)
  })
  expect(cycles.map(([folder]) => folder)).toEqual([])
})
