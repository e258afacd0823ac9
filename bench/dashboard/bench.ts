/**
 * `npm run bench -- dashboard`: how long each view takes to show its data on a large store, and
 * what an open page costs a member that is saturated with puts.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Page } from 'playwright-core'
import { type Client, connect } from '../../client/index.js'
import { parseFlags, printUsage, UsageError, wholeNumber } from '../../test/support/command-line.js'
import {
  CHROMIUM,
  launchBrowser,
  openTab,
  waitForView,
} from '../../test/support/dashboard/browser.js'
import { endWithParent } from '../../test/support/processes/end-with-parent.js'
import { COMMAND } from '../../test/support/processes/process-cluster.js'
import { conclave } from '../benchmark-cluster.js'
import { markdown } from '../report.js'
import { fillCluster } from './fill.js'

const KEYS = 1_000_000
const SECONDS = 60
const ROUNDS = 3
const CALLERS = 100
/** The page needs this long to notice the load. */
const SETTLE_MS = 8_000

const ROUTES = [
  'overview',
  'services',
  'services?name=service-0',
  'locks',
  'locks?name=service-0/order,7',
  'cron',
  'cron?name=billing/job-7',
  'queues',
  'queues?name=mails',
  'keys',
  'keys?search=key/0000',
  'leases',
  'cluster',
]
/** The views with the most and with the costliest queries. */
const LOADED_ROUTES = ['overview', 'queues?name=mails']

const USAGE = `npm run bench -- dashboard [options]

  --keys N     number of keys; a tenth as many jobs and items, a thousandth as many instances (${KEYS})
  --seconds N  duration of the puts beside each open page; 0 leaves them out (${SECONDS})`

const FLAGS = {
  keys: { type: 'string' },
  seconds: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

/** Runs the benchmark. @throws {UsageError} */
export async function benchDashboard(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const keys = wholeNumber('keys', values.keys, KEYS, 10_000)
  const seconds = wholeNumber('seconds', values.seconds, SECONDS, 0)
  if (CHROMIUM === undefined) throw new UsageError('Put chromium on the PATH, or set CHROMIUM_BIN')
  const cluster = await conclave.start(1)
  const client = connect({ endpoints: cluster.endpoints, env: {} })
  const args = [COMMAND, 'ui', `--endpoints=${cluster.endpoints}`, '--listen=127.0.0.1:0']
  const ui = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  endWithParent(ui)
  const browser = await launchBrowser()
  try {
    const [url] = /http\S+/.exec(String(await once(ui.stdout, 'data')))!
    const close = await fillCluster(client, keys)
    const { revision } = await client.kv.put('filled', '')
    const { page } = await openTab(browser, `${url}#/none`)
    process.stdout.write(await measurePaints(page, url, revision))
    if (seconds > 0) process.stdout.write(`\n${await measureCosts(page, url, client, seconds)}`)
    await close()
  } finally {
    await browser.close()
    ui.kill()
    client.close()
    await cluster.stop()
  }
}

async function measurePaints(page: Page, url: string, revision: number): Promise<string> {
  const lines: string[][] = []
  for (const route of ROUTES) {
    const cells = [route]
    for (const one of [route, `${route}${route.includes('?') ? '&' : '?'}rev=${revision}`]) {
      const timesMs: number[] = []
      for (let round = 0; round < ROUNDS; round++) timesMs.push(await measurePaint(page, url, one))
      cells.push(
        ...timesMs
          .sort((a, b) => a - b)
          .slice(-2)
          .map((ms) => ms.toFixed(0)),
      )
    }
    lines.push(cells)
  }
  return markdown(['view', 'median ms', 'slowest', 'looking back, median', 'slowest'], lines)
}

/** Measures in the page: from a change of the address to the first frame without a placeholder. */
async function measurePaint(page: Page, url: string, route: string): Promise<number> {
  await page.goto(`${url}#/none`)
  await page.getByRole('heading', { name: 'Unknown view' }).waitFor()
  const ms = await page.evaluate<number>(`(async () => {
    const startMs = performance.now()
    location.hash = ${JSON.stringify(`#/${route}`)}
    do await new Promise(requestAnimationFrame)
    while (document.querySelector('[aria-busy=true]') || document.querySelector('h1').innerText === 'Unknown view')
    return performance.now() - startMs
  })()`)
  const errors = await page.getByRole('alert').allInnerTexts()
  if (errors.length > 0) throw new Error(`The view ${route} failed: ${errors}`)
  return ms
}

/**
 * Compares all puts with those in the periods without a request of the page. Two separate runs
 * would differ by more than the cost.
 */
async function measureCosts(page: Page, url: string, client: Client, seconds: number) {
  let [puts, pending, isRunning] = [0, 0, true]
  const failures: unknown[] = []
  const put = async (caller: number) => {
    for (; isRunning; puts++) await client.kv.put(`load/${caller}`, 'v')
  }
  const load = Promise.all(
    Array.from({ length: CALLERS }, (_, i) => put(i).catch((error) => failures.push(error))),
  )
  let [last, idle, busy] = [
    { puts, ms: performance.now() },
    { puts: 0, ms: 0 },
    { puts: 0, ms: 0 },
  ]
  const count = (change: number) => {
    const [now, period] = [{ puts, ms: performance.now() }, pending > 0 ? busy : idle]
    period.puts += now.puts - last.puts
    period.ms += now.ms - last.ms
    last = now
    pending = Math.max(0, pending + change)
  }
  page.on('request', () => count(1))
  page.on('requestfinished', () => count(-1)).on('requestfailed', () => count(-1))
  const lines: string[][] = []
  for (const route of LOADED_ROUTES) {
    await page.goto(`${url}#/${route}`)
    await waitForView(page)
    await sleep(SETTLE_MS)
    count(0)
    idle = { puts: 0, ms: 0 }
    busy = { puts: 0, ms: 0 }
    await sleep(seconds * 1_000)
    count(0)
    const ms = idle.ms + busy.ms
    const [rate, idleRate] = [(idle.puts + busy.puts) / ms, idle.puts / idle.ms]
    const percents = [busy.ms / ms, 1 - rate / idleRate].map((share) => (100 * share).toFixed(1))
    lines.push([route, (rate * 1_000).toFixed(0), ...percents])
  }
  isRunning = false
  await load
  if (failures.length > 0) throw failures[0]
  return markdown(['open view', 'puts/s', '% of time with a request', '% of puts lost'], lines)
}
