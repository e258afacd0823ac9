/** `npm run docs` builds one site with the manual and the API reference, and a browser can use it. */

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { cleanups } from '../../support/cleanups.js'
import { CHROMIUM, launchBrowser, openTab } from '../../support/dashboard/browser.js'
import { ENTRY_POINTS, exportsOf } from '../../support/docs/entry-points.js'
import { pagesIn } from '../../support/docs/pages.js'
import { endWithParent } from '../../support/processes/end-with-parent.js'
import { describeWithTools, REGISTRY } from '../../support/skip.js'

/** Not `/`, so that a link which ignores `--base` counts as broken. */
const BASE = '/manual/'
const PHONE = { viewport: { width: 390, height: 844 } }
const GENERATOR = existsSync('site/node_modules') ? {} : REGISTRY

/** The Markdown of each page of the manual, by its path on the site. */
const MANUAL = new Map(
  pagesIn('docs').map((file) => [
    file.slice('docs/'.length).replace('README', 'index').replace(/md$/, 'html'),
    readFileSync(file, 'utf8'),
  ]),
)

const run = promisify(execFile)
/** The HTML of each built page, by its path. */
const site = new Map<string, string>()
let out: string

const findAll = (text: string, pattern: RegExp) =>
  [...text.matchAll(pattern)].map(([, one]) => one!)
const readMain = (path = '') => /<main.*<\/main>/s.exec(site.get(path) ?? '')?.[0] ?? ''
const readText = (path?: string) => readMain(path).replace(/<[^>]*>|&ZeroWidthSpace;|\u200b/g, '')

/** Returns the links within the site that `html`, a part of `page`, has. */
function findLinks(page: string, html: string): { path: string; anchor: string }[] {
  return findAll(html, /<[^>]* (?:href|src)="(?!\w+:)([^"]*)"/g).map((target) => {
    const { pathname, hash } = new URL(target, `file://${BASE}${page}`)
    const path = decodeURI(pathname).replace(/\/$/, '/index.html').replace(BASE, '')
    return { path, anchor: decodeURI(hash.slice(1)) }
  })
}

/** Returns the page of an export, as its entry point's page links to it. */
function findApiPage(entryPoint: string, name: string): string | undefined {
  const index = `api/${entryPoint}/index.html`
  return findLinks(index, readMain(index)).find(({ path }) => path.endsWith(`/${name}.html`))?.path
}

/** Returns the plain words at the start of a doc comment, up to the first markup or line break. */
const firstWords = (comment: string): string => /\w[\w ,.-]*/.exec(comment)![0].trim()

describeWithTools(GENERATOR, 'the site', () => {
  beforeAll(async () => {
    out = mkdtempSync(join(tmpdir(), 'conclave site '))
    writeFileSync(join(out, 'CNAME'), 'docs.example')
    await run('npm', ['run', 'docs', '--', '--out', out, '--base', BASE])
    for (const path of readdirSync(out, { recursive: true, encoding: 'utf8' }))
      if (path.endsWith('.html')) site.set(path, readFileSync(join(out, path), 'utf8'))
  }, 900_000)

  afterAll(() => rmSync(out, { recursive: true }))

  test('keeps the other files in its folder', () => {
    expect(readFileSync(join(out, 'CNAME'), 'utf8')).toBe('docs.example')
  })

  test('has each page of the manual, and lists it in the sidebar beside it', () => {
    const unlisted = [...MANUAL.keys()].filter((page) => {
      const [sidebar = ''] = findAll(site.get(page) ?? '', /id="VPSidebarNav"(.*?)<\/nav>/gs)
      return !findLinks(page, sidebar).some(({ path }) => path === page)
    })
    expect(unlisted).toEqual(['index.html'])
  })

  test('has a file for each link, and an element for each anchor', () => {
    const files = new Set(readdirSync(out, { recursive: true, encoding: 'utf8' }))
    const broken = [...site].flatMap(([page, html]) =>
      findLinks(page, html)
        .filter(({ path, anchor }) =>
          anchor ? !site.get(path)?.includes(` id="${anchor}"`) : !files.has(path),
        )
        .map(({ path, anchor }) => `${page}: ${path}#${anchor}`),
    )
    expect(broken).toEqual([])
  })

  test('shows the linked files outside of docs', () => {
    expect(readText('repository/CONTRIBUTING.html')).toContain('npm run docs')
    expect(readText('repository/client/wire/proto/pipeline-proto.html')).toContain('proto3')
  })

  test('shows placeholders and braces as they are written', async () => {
    const markdown = '<name> {{ a }} `{{ b }}` {c}\n\n```ts compile-only\n// {{ d }}\n```'
    const { stdout } = await run(process.execPath, ['test/docs/site/render.mjs', markdown])
    expect(stdout).toContain('&lt;name&gt; {{ a }} <code>{{ b }}</code> {c}')
    expect(stdout).toMatch(/language-ts .*\{\{ d \}\}/)
  })

  test.each(Object.entries(ENTRY_POINTS))('describes each export of %s', (entryPoint, file) => {
    const missing = exportsOf('.', file).filter(({ name, comment }) => {
      if (/^\/\*\*\s+(\* )?@internal/.test(comment)) return false
      const words = firstWords(comment)
      return !readText(findApiPage(entryPoint, name)).includes(words)
    })
    expect(missing.map(({ name }) => name)).toEqual([])
  })

  test('has each option on the page of its type, or of a type that an alias links to', async () => {
    const args = ['test/docs/site/list-options.mjs', ...Object.values(ENTRY_POINTS)]
    const { stdout } = await run(process.execPath, args)
    const types = JSON.parse(stdout) as { file: string; name: string; options: string[] }[]
    expect(types.flatMap(({ options }) => options)).toContain('startRevision')
    const missing = types.flatMap(({ file, name, options }) => {
      const entryPoint = Object.keys(ENTRY_POINTS).find((one) => ENTRY_POINTS[one] === file)!
      const page = findApiPage(entryPoint, name) ?? ''
      const html = readMain(page)
      const linked = new Set(findLinks(page, html).map(({ path }) => path))
      const isShown = (option: string) =>
        page.includes('/type-aliases/')
          ? [...linked].some((path) => /Options\./.test(path) && readText(path).includes(option))
          : html.includes(` id="${option.toLowerCase()}"`)
      return options.filter((option) => !isShown(option)).map((option) => `${name}.${option}`)
    })
    expect(missing).toEqual([])
  })

  test('lists the recipes by category, with the Coordinator first', () => {
    const index = 'api/conclave/recipes/index.html'
    const links = findLinks(index, readMain(index)).filter(({ path }) => !/index/.test(path))
    expect(links[0]!.path).toBe(findApiPage('conclave/recipes', 'Coordinator'))
    expect(readText(index)).toMatch(/Locks.*Mutex.*Low-level.*GoJob/s)
    expect(readText(findApiPage('conclave/recipes', 'Mutex'))).toContain('app.lock()')
  })

  test('shows signatures and defaults, but no internal members', () => {
    const read = (entryPoint: string, name: string) => readText(findApiPage(entryPoint, name))
    expect(read('conclave', 'connect')).toMatch(/connect\(options\?: \w+\): Client/)
    expect(read('conclave/server', 'ServerOptions')).toMatch(
      /cors\?: readonly string\[\]\s*Origins of the web pages/,
    )
    const options = read('conclave/recipes', 'EjectionOptions')
    expect(options).toMatch(/Default: [\d,]+/)
    const session = read('conclave/recipes', 'Session')
    expect(session).toContain('orphan')
    expect(session).not.toContain('getLocalLock')
  })

  describeWithTools({ chromium: CHROMIUM }, 'in a browser', () => {
    let server: ChildProcess
    let browser: Browser
    let url: string

    beforeAll(async () => {
      const args = ['site/main.mjs', '--view', '--out', out, '--base', BASE, '--port=0']
      server = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
      endWithParent(server)
      const output = await Promise.race([once(server.stdout!, 'data'), once(server, 'exit')])
      browser = await launchBrowser()
      url = /http\S+/.exec(String(output))![0]
    })

    afterAll(async () => {
      if (server.kill()) await once(server, 'close')
      await browser.close()
    })

    /** Opens a page. The test fails after an uncaught error, or a request to another host. */
    async function open(path: string, options?: BrowserContextOptions): Promise<Page> {
      const { page, problems } = await openTab(browser, url + path, options)
      cleanups.push(
        () => expect(problems).toEqual([]),
        () => page.close(),
      )
      await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined')
      return page
    }

    const waitForDiagrams = (page: Page) => page.locator('main:not(:has(.diagram:empty))').waitFor()
    const isTooWide = (page: Page) =>
      page.evaluate('document.documentElement.scrollWidth > innerWidth')

    test.each([
      ['canaries', 'internals/test-suite.html#canaries'],
      ['startRevision', 'api/conclave/interfaces/WatchOptions.html#startrevision'],
    ])('a search for %s leads to %s', async (words, path) => {
      const page = await open('')
      await page.getByRole('button', { name: 'Search' }).click()
      await page.getByRole('searchbox').fill(words)
      await page.locator(`.result[href="${BASE}${path}"]`).click()
      await page.getByRole('main').getByRole('heading', { name: words }).waitFor()
      expect(page.url()).toBe(url + path)
    })

    test.each([
      ['graceful shutdown', 'guide/deploys.html'],
      ['how to retry failing items', 'guide/retries.html'],
      ['poison message', 'guide/retries.html'],
      ['connection refused', 'reference/errors.html'],
      ['rate limits', 'guide/rate-limits.html'],
      ['replacing a failed node', 'operations/members.html'],
    ])('the first result for "%s" is on %s', async (words, path) => {
      const page = await open('')
      await page.getByRole('button', { name: 'Search' }).click()
      await page.getByRole('searchbox').fill(words)
      expect(await page.locator('a.result').first().getAttribute('href')).toContain(BASE + path)
    })

    const withDiagrams = [...MANUAL]
      .map(([path, markdown]) => ({ path, count: markdown.split(/^ *```mermaid/m).length - 1 }))
      .filter(({ count }) => count > 0)

    test.each(withDiagrams)(
      'draws the diagrams of $path, light and dark',
      async ({ path, count }) => {
        const page = await open(path, PHONE)
        await waitForDiagrams(page)
        expect(await page.locator('.diagram:not(:has(svg))').allInnerTexts()).toEqual([])
        const scales = await page.evaluate<number[]>(
          '[...document.querySelectorAll(".diagram > svg")].map((svg) => svg.getScreenCTM().a)',
        )
        expect(scales).toHaveLength(count)
        expect(Math.min(...scales)).toBeGreaterThan(2 / 3)
        expect(await isTooWide(page)).toBe(false)

        const textColor = 'getComputedStyle(document.querySelector(".diagram > svg")).fill'
        const light = await page.evaluate(textColor)
        await page.emulateMedia({ colorScheme: 'dark' })
        await page.waitForFunction(`${textColor} !== '${light}'`)
      },
    )

    test('a link to a heading below diagrams shows that heading', async () => {
      const page = await open('guide/concepts.html#fencing')
      await waitForDiagrams(page)
      const { y } = (await page.locator('#fencing').boundingBox())!
      expect(y).toBeGreaterThan(-1)
      expect(y).toBeLessThan(page.viewportSize()!.height / 2)
    })

    test('no page is wider than a phone', async () => {
      const page = await open('', PHONE)
      // All pages have one frame, and replacing its content is much faster than loading each page.
      const contents = [...site.keys()].map((path) => [path, readMain(path)])
      const tooWide = await page.evaluate(`${JSON.stringify(contents)}.flatMap(([path, html]) => {
        document.body.classList.toggle('api', path.startsWith('api/'))
        document.querySelector('.content-container').innerHTML = html
        return document.documentElement.scrollWidth > innerWidth ? [path] : []
      })`)
      expect(tooWide).toEqual([])
    })
  })
})
